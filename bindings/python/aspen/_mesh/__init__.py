"""The mesh: peers, paths and revocation."""
