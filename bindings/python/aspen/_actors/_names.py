"""The rule by which names match across languages: `item_count`, `itemCount` and `ItemCount` are one name."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any


def fold(name: str) -> bytes:
    return name.encode(errors="surrogatepass").replace(b"_", b"").lower()  # bytes lower only ASCII


class Names:
    """The members of a class. Two that match each other are reached only by their exact names."""

    def __init__(self, members: Iterable[str]) -> None:
        self.exact = frozenset(members)
        self._folded: dict[bytes, str | None] = {}
        for name in self.exact:
            self._folded[fold(name)] = None if fold(name) in self._folded else name

    def find(self, name: str) -> str:
        """The member that `name` means, or else `name`."""
        return name if name in self.exact else self._folded.get(fold(name)) or name

    def respell(self, state: dict[str, Any]) -> dict[str, Any]:
        """With the members' own spellings. Of two spellings, the exact one wins, or else the first."""
        if self.exact.issuperset(state):
            return state
        spelled = {}
        for key, item in state.items():
            name = self.find(key)
            if name == key or (name not in state and name not in spelled):
                spelled[name] = item
            elif name.startswith("_") != key.startswith("_"):  # `_count` beside `count` is another attribute
                spelled[key] = item
        return spelled
