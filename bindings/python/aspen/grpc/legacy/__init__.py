"""What only the defaults before 0.5 need."""
