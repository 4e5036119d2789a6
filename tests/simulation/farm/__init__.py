"""The laws of a farm whose machines come and go, in virtual time; see README.md."""
