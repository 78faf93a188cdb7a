"""Which tests run, and how their results are counted."""
