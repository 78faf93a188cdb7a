"""The processes and clusters that tests, demos and benchmarks start."""
