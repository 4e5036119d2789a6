"""Tests on Linux that use the installed program under Wine, as people do."""
