"""Actors: objects with methods, whose state is stored after each call. See docs/guides/actors.md."""
