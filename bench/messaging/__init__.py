"""Benchmarks of calls and channels."""
