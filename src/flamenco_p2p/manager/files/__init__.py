"""The manager's files: uploads, lost results, and second copies of logs and pictures."""
