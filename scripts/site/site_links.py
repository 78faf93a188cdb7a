"""Checks the built site: every link and anchor exists, and no page loads anything from another host."""

import os
import re
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors = {""}
        self.urls: set[tuple[str, str]] = set()  # with their tags
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name in ("id", "name"):
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                self.urls.add((tag, value))


def problems(site: Path) -> Iterator[str]:
    pages = {str(path): Page(path) for path in sorted(site.rglob("*.html"))}
    for path, page in pages.items():
        for tag, url in sorted(page.urls):
            parts = urlsplit(url)
            if parts.netloc and tag != "a":
                yield f"{path}: loads {url}"
            if parts.netloc or parts.scheme:
                continue
            target = os.path.normpath(f"{path}/../{unquote(parts.path)}") if parts.path else path
            if not (unquote(parts.fragment) in pages[target].anchors if target in pages else os.path.isfile(target)):
                yield f"{path}: broken link {url}"
    for style in site.rglob("*.css"):
        for url in re.findall(r"""(?:url\(|@import )["']?((?:https?:)?//[^)"']+)""", style.read_text(encoding="utf-8")):
            yield f"{style}: loads {url}"
