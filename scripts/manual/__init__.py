"""The checks of the manual's pages and examples."""
