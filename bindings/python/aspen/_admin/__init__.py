"""Forced actions, operators' signatures and the audit log."""
