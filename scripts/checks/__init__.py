"""What scripts/check and scripts/soak run, and how they record it."""
