"""What all capabilities share: calls, waiting, handles, readers and handler threads."""
