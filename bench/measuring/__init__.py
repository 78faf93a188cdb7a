"""What benchmarks run on: the harness, networks and servers."""
