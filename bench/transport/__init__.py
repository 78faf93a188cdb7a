"""Benchmarks of the transport and the mesh."""
