"""The simulation: its library, a scheduler for threads and event loops, and what a test sees."""
