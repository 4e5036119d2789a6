"""Programs around the tests: lanes, linters, and the generated parts of the manual."""
