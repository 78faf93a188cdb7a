"""The kinds of handlers of test_handler_faults.py."""
