"""Tests of the rules about firewalls."""
