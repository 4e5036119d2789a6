"""Job types: JavaScript that turns a submission into tasks.

`JobCompiler` takes a `CompileRequest` and returns a `CompiledJob`: a small header, and the tasks in
pages of at most 256 KiB that the node never decodes. Or it raises a `FarmError` that an artist can
act on.

Scripts are not trusted. They run in a child process (`script_runner`), which the node may kill at
any moment, in a QuickJS context without files or network, with limits for CPU time,
memory and stack. Each request gets a fresh context, so that scripts cannot store anything or
disturb each other. The price is a process and a few milliseconds per request.

An engine with a time limit cannot call Python. So everything that a script can call, and everything
that reads the script's result, is JavaScript (`runtime`). Both sides exchange JSON texts. Task
commands become JSON there and stay bytes from then on.

The node requests one page at a time, so the child never runs ahead of a slow reader. At most two
children run, so that a long compilation does not hold up quick requests; one idle child is kept.
"""
