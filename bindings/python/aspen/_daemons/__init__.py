"""Daemons, their supervision and their placement."""
