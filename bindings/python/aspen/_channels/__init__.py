"""Channels and typed streams."""
