"""Rows and tables that the benchmark commands include."""
