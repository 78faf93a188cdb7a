"""Turns the results of bench/publish into the manual's tables and chart."""
