"""Adds the layers to a frozen program. The engine loads them by name, so PyInstaller cannot find them."""

from pathlib import Path

_PACKAGE = Path(__file__).parent.parent

binaries = [(str(path), "aspen") for pattern in ("aspen-*.so", "libaspen_dht.so") for path in _PACKAGE.glob(pattern)]

# The engine looks for layers beside the path by which it was loaded, so it must have no link elsewhere.
bindepend_symlink_suppression = ["**/aspen/libaspen.so.0"]
