"""Event logs, and the folds and models over them."""
