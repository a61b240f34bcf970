"""Draws panels of labelled bars as SVG. The chart has its own background, so it reads on light and dark pages."""

from dataclasses import dataclass
from html import escape

PAPER, BORDER, INK, MUTED, ACCENT, PLAIN = "#ffffff", "#d0d7de", "#1f2328", "#59636e", "#0969da", "#a6b0bb"
COLUMNS, MARGIN, PANEL_WIDTH, LINE = 2, 24, 416, 20
NAME_WIDTH, BAR_WIDTH = 104, 170


@dataclass
class Bar:
    name: str
    value: float
    label: str
    is_highlighted: bool


@dataclass
class Panel:
    title: str
    bars: list[Bar]


def text(x: float, y: float, content: str, colour: str = INK, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" fill="{colour}"{style and " " + style}>{escape(content)}</text>'


def draw_panel(panel: Panel, left: int, top: int) -> list[str]:
    shapes = [text(left, top, panel.title, style='font-size="14" font-weight="600"')]
    longest = max(bar.value for bar in panel.bars) or 1
    for at, bar in enumerate(panel.bars, 1):
        y, length = top + 2 + at * LINE, BAR_WIDTH * bar.value / longest
        ink, fill = (INK, ACCENT) if bar.is_highlighted else (MUTED, PLAIN)
        shapes += [text(left, y, bar.name, ink),
                   f'<rect x="{left + NAME_WIDTH}" y="{y - 11}" width="{length:.1f}" height="14" fill="{fill}"/>',
                   text(left + NAME_WIDTH + length + 6, y, bar.label, ink)]
    return shapes


def draw(title: str, captions: list[str], panels: list[Panel]) -> str:
    shapes = [text(MARGIN, 38, title, style='font-size="18" font-weight="600"')]
    shapes += [text(MARGIN, 62 + at * 18, caption, MUTED) for at, caption in enumerate(captions)]
    top = 80 + 18 * len(captions)
    for first in range(0, len(panels), COLUMNS):
        row = panels[first:first + COLUMNS]
        for at, panel in enumerate(row):
            shapes += draw_panel(panel, MARGIN + at * PANEL_WIDTH, top)
        top += LINE * (max(len(panel.bars) for panel in row) + 2)
    width, height = 2 * MARGIN + COLUMNS * PANEL_WIDTH, top - 12
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
        'role="img" font-family="Helvetica, Arial, sans-serif" font-size="13">',
        f"<title>{escape(title)}</title>",
        f'<rect x="0.5" y="0.5" width="{width - 1}" height="{height - 1}" rx="8" fill="{PAPER}" stroke="{BORDER}"/>',
        *shapes, "</svg>", ""])
