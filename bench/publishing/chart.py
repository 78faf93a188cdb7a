"""Draws ratios as an SVG bar chart with a logarithmic axis."""

import math
from collections.abc import Sequence
from html import escape
from typing import NamedTuple

LABEL_WIDTH, PLOT_WIDTH, VALUE_WIDTH, ROW_HEIGHT, TOP = 430, 400, 60, 20, 50
TICKS = (0.1, 0.3, 1, 3, 10, 30)
FASTER, SLOWER = "#2b7bba", "#e08214"


class Bar(NamedTuple):
    label: str
    ratio: float


def position(ratio: float) -> int:
    low, high = TICKS[0], TICKS[-1]
    return round(LABEL_WIDTH + PLOT_WIDTH * math.log(min(max(ratio, low), high) / low, high / low))


def text(x: int, y: int, words: str, anchor: str) -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{escape(words)}</text>'


def rectangle(x: int, y: int, width: int, height: int, colour: str) -> str:
    return f'<rect x="{x}" y="{y}" width="{width}" height="{height}" fill="{colour}"/>'


def draw(bars: Sequence[Bar]) -> str:
    width, height = LABEL_WIDTH + PLOT_WIDTH + VALUE_WIDTH, TOP + ROW_HEIGHT * len(bars) + 10
    title = "aspen's rate as a ratio, with 1,500-byte packets. An orange bar is a loss."
    parts = [rectangle(0, 0, width, height, "white"), text(width // 2, 18, title, "middle")]
    for tick in TICKS:
        parts.append(rectangle(position(tick), TOP - 4, 1, height - TOP, "#888" if tick == 1 else "#ddd"))
        parts.append(text(position(tick), TOP - 9, f"{tick}x", "middle"))
    for row, bar in enumerate(bars):
        y = TOP + ROW_HEIGHT * row
        left, right = sorted((position(1), position(bar.ratio)))
        parts.append(text(LABEL_WIDTH - 10, y + 14, bar.label, "end"))
        parts.append(rectangle(left, y + 4, max(right - left, 2), 12, FASTER if bar.ratio >= 1 else SLOWER))
        parts.append(text(width - 10, y + 14, f"{bar.ratio:.2f}x", "end"))
    size = f'width="{width}" height="{height}" font-family="sans-serif" font-size="12"'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {size}>', *parts, "</svg>\n"])
