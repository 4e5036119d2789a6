"""What people do with jobs: submit, import, control, repair, re-render and ask about them."""
