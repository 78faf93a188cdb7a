"""Benchmarks of daemons, jobs, logs, coordination and the task runtime."""
