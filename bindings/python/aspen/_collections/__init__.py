"""Replicated collections and the service registry."""
