"""Runs C++ on symbolic numbers: every path through the unoptimised LLVM IR that clang makes of it."""
