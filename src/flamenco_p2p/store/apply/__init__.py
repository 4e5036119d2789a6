"""One function for each decision: how it changes the tables. The decisions say what they mean.

Those in `jobs` and `requeueing` refuse before they have changed anything.
"""
