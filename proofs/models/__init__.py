"""Models of protocols, and their proofs."""
