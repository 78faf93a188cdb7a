"""Named stores and partitions."""
