"""Draws the times of the suite as horizontal bars."""

from __future__ import annotations

from collections.abc import Mapping
from html import escape

_WIDTH, _LABELS, _BARS, _ROW = 700, 190, 440, 24


def bar_chart(seconds: Mapping[str, Mapping[str, float]]) -> str:
    """An SVG picture with a heading for each suite, and a bar for each alternative. Ours are red."""
    scale = _BARS / max(max(row.values()) for row in seconds.values())
    shapes, y = [], 0
    for kind, row in seconds.items():
        y += _ROW + 6
        shapes.append(f'<text x="10" y="{y - 6}" font-weight="bold">{escape(kind)}</text>')
        for name, value in row.items():
            colour = "#c6302b" if name.startswith(("redis_", "run")) else "#9aa0a6"
            length = round(value * scale)
            shapes += [
                f'<text x="{_LABELS - 8}" y="{y + 15}" text-anchor="end">{escape(name)}</text>',
                f'<rect x="{_LABELS}" y="{y + 2}" width="{length}" height="{_ROW - 6}" fill="{colour}"/>',
                f'<text x="{_LABELS + length + 6}" y="{y + 15}">{value:.1f} s</text>',
            ]
            y += _ROW
    size = f'width="{_WIDTH}" height="{y + 10}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="14">'
    return "\n".join([head, f'<rect {size} fill="white"/>', *shapes, "</svg>\n"])
