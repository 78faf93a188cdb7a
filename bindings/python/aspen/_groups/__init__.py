"""Raft groups with a program's own state machine."""
