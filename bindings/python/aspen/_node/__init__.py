"""The node, which puts the capabilities together."""
