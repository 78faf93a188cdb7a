"""WebAssembly guests."""
