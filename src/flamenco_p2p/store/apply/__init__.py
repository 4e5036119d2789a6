"""The functions that apply decisions to the farm's tables, one for each type of decision.

The classes in `farm/decisions` and `farm/job_decisions` say what each decision means. A function in
`jobs` or `requeueing` that refuses its decision does so before it has changed anything.
"""
