"""The payload rule: how values become JSON, and get their types back. See docs/concepts/payloads.md."""
