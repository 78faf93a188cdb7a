"""The key-value store: transactions, branches, watches, leases, indexes and directories."""
