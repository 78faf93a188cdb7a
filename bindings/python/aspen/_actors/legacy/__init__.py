"""What only actors with the defaults of 0.4 or earlier need."""
