"""Turns the results into the table of docs/benchmarks.md and the chart of README.md."""

import re
import statistics
from dataclasses import dataclass
from html import escape

from peers.systems import OURS, PEERS

# By system and phase: the result of each turn, as appendfs-bench prints it.
Results = dict[str, dict[str, list[dict[str, float]]]]


@dataclass(frozen=True)
class Row:
    title: str
    phase: str
    field: str = "ops_per_second"

    @property
    def is_delay(self) -> bool:
        return self.field.endswith("_us")


ROWS = (
    Row("Python's WatchedFileHandler", "WatchedFileHandler"),
    Row("Python's RotatingFileHandler", "RotatingFileHandler"),
    Row("open, write, close", "reopen"),
    Row("open, flock, write, close", "reopen and lock"),
    Row("new logs of 10 KB", "new logs"),
    Row("grep -r of those logs", "grep"),
    Row("grep -r of those logs again", "grep again"),
    Row("awk over a growing log again, MB/s", "awk again"),
    Row("nginx requests with an access log", "nginx"),
    Row("nginx with buffer=64k flush=1s", "buffered nginx"),
    Row("write to one file from two mounts", "shared log"),
    Row("write + fsync, 1 writer", "append+fsync, 1 writer"),
    Row("write + fsync, 16 writers", "append+fsync, 16 writers"),
    Row("write, 1 writer", "append, 1 writer"),
    Row("write to 1,000 files in turn", "append to 1000 files, fsync"),
    Row("1 MiB writes, MiB/s", "1 MiB writes, fsync"),
    Row("p99 of those writes, ms", "1 MiB writes, fsync", "p99_us"),
    Row("1 MiB cold reads, MiB/s", "1 MiB reads, cold"),
    Row("1 MiB cached reads, MiB/s", "1 MiB reads, cached"),
    Row("p99 from fsync to another mount, ms", "fsync to seen on 2nd mount", "p99_us"),
    Row("create", "create"), Row("rename", "rename"), Row("unlink", "unlink"),
    Row("library, 1 writer waits for each record", "library, 1 writer waits"),
    Row("library, 16 writers wait", "library, 16 writers wait"),
    Row("library, 1 writer does not wait", "library, 1 writer streams"),
)
# The chart's configurations, each with its legend and colour.
BARS = {
    "logger": ("-o logger (recommended)", "#1f77b4"),
    "production": ("plain mount, or library", "#ff7f0e"),
}


def medians(results: Results, row: Row) -> dict[str, float]:
    return {
        system: statistics.median(turn[row.field] for turn in phases[row.phase])
        for system, phases in results.items() if row.phase in phases
    }


def ratios(results: Results, row: Row) -> dict[str, float]:
    """Compares our configurations with the best peer. Above 1, AppendFS is better."""
    values = medians(results, row)
    scores = {name: 1 / max(value, 1) if row.is_delay else value for name, value in values.items()}
    peers = [score for name, score in scores.items() if name in PEERS]
    return {name: scores[name] / max(peers) for name in OURS if name in scores and peers}


def rounded(value: float) -> str:
    """Keeps two digits, because the turns differ too much for more."""
    return f"{float(f'{value:.2g}'):,.0f}" if value >= 10 else f"{value:.1f}"


def table(results: Results) -> str:
    lines = [["", *results, "ratios to the best peer"], ["---"] * (len(results) + 2)]
    for row in ROWS:
        cells = {
            name: rounded(value / 1000 if row.is_delay else value)
            for name, value in medians(results, row).items()
        }
        if not cells:
            continue
        for name in cells:
            if any(turn.get("remark") for turn in results[name][row.phase]):
                cells[name] += " (wrong data)"
        compared = [
            rounded(ratio) if round(ratio, 1) >= 1 else f"**{rounded(ratio)}**"
            for ratio in ratios(results, row).values()
        ]
        lines.append([row.title, *(cells.get(name, "") for name in results), ", ".join(compared)])
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def chart(results: Results) -> str:
    """Returns an SVG image with a bar for each ratio. A bar that would pass the edge is cut."""
    left, unit, longest, top, step = 270, 90, 4.5, 56, 32
    bottom = top + step * len(ROWS)
    shapes = ['<text x="10" y="20" font-weight="bold">AppendFS against the best of MooseFS, '
              'GlusterFS, CephFS and NATS; above 1 is better</text>',
              '<text x="10" y="42">Three masters and TLS</text>']
    for number, (legend, color) in enumerate(BARS.values()):
        x = left + 210 * number
        shapes += [f'<rect x="{x}" y="31" width="12" height="12" fill="{color}"/>',
                   f'<text x="{x + 16}" y="42">{legend}</text>']
    for index, row in enumerate(ROWS):
        y = top + step * index
        title = escape(re.sub(r", (ms|Mi?B/s)$", "", row.title))
        shapes.append(f'<text x="{left - 8}" y="{y + 17}" text-anchor="end">{title}</text>')
        measured = ratios(results, row)
        bars = [(measured[name], color) for name, (_, color) in BARS.items() if name in measured]
        for number, (ratio, color) in enumerate(bars):
            width, bar = round(min(ratio, longest) * unit), y + 13 * number
            shapes += [
                f'<rect x="{left}" y="{bar}" width="{width}" height="12" fill="{color}"/>',
                f'<text x="{left + max(width, unit) + 4}" y="{bar + 10}" font-size="11">'
                f'{rounded(ratio)}</text>',
            ]
    shapes.append(f'<path d="M{left + unit} {top - 4}V{bottom}" stroke="black"/>')
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="720" height="{bottom + 6}" '
        'font-family="sans-serif" font-size="13">\n'
        '<rect width="100%" height="100%" fill="white"/>\n' + "\n".join(shapes) + "\n</svg>\n"
    )
