"""Locks, elections, barriers, counters, sequences and rate limiters."""
