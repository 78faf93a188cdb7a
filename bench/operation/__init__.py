"""Benchmarks of a cluster that is old, overloaded, damaged or upgraded."""
