"""The rules of scripts/lint and scripts/tidy."""
