"""Turns the results into the table of docs/benchmarks.md and the chart of README.md."""

import statistics
from dataclasses import dataclass
from html import escape

from peers.systems import OURS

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
COLORS = ("#1f77b4", "#ff7f0e")


def medians(results: Results, row: Row) -> dict[str, float]:
    return {
        system: statistics.median(turn[row.field] for turn in phases[row.phase])
        for system, phases in results.items() if row.phase in phases
    }


def ratios(results: Results, row: Row) -> dict[str, float]:
    """Compares our configurations with the best peer. Above 1, AppendFS is better."""
    values = medians(results, row)
    scores = {name: 1 / max(value, 1) if row.is_delay else value for name, value in values.items()}
    peers = [score for name, score in scores.items() if name not in OURS]
    return {name: scores[name] / max(peers) for name in OURS if name in scores and peers}


def table(results: Results) -> str:
    lines = [["", *results, "ratios to the best peer"], ["---"] * (len(results) + 2)]
    for row in ROWS:
        cells = {
            name: f"{value / 1000:,.1f}" if row.is_delay else f"{value:,.0f}"
            for name, value in medians(results, row).items()
        }
        compared = [
            f"{ratio:.2f}" if ratio >= 1 else f"**{ratio:.2f}**"
            for ratio in ratios(results, row).values()
        ]
        lines.append([row.title, *(cells.get(name, "") for name in results), ", ".join(compared)])
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def chart(results: Results) -> str:
    """Returns an SVG image with a bar for each ratio. A bar that would pass the edge is cut."""
    left, unit, longest, top, step = 270, 90, 4.5, 56, 32
    bottom = top + step * len(ROWS)
    shapes = ['<text x="10" y="20" font-weight="bold">AppendFS against the best of MooseFS, '
              'GlusterFS, CephFS and NATS; above 1 is better</text>']
    for number, name in enumerate(("one master", "three masters and TLS")):
        x = left + 120 * number
        shapes += [f'<rect x="{x}" y="31" width="12" height="12" fill="{COLORS[number]}"/>',
                   f'<text x="{x + 16}" y="42">{name}</text>']
    for index, row in enumerate(ROWS):
        y = top + step * index
        shapes.append(f'<text x="{left - 8}" y="{y + 17}" text-anchor="end">'
                      f'{escape(row.title.removesuffix(", ms").removesuffix(", MiB/s"))}</text>')
        for number, ratio in enumerate(ratios(results, row).values()):
            width, bar = round(min(ratio, longest) * unit), y + 13 * number
            shapes += [
                f'<rect x="{left}" y="{bar}" width="{width}" height="12" fill="{COLORS[number]}"/>',
                f'<text x="{left + max(width, unit) + 4}" y="{bar + 10}" font-size="11">'
                f'{ratio:.2f}</text>',
            ]
    shapes.append(f'<path d="M{left + unit} {top - 4}V{bottom}" stroke="black"/>')
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="720" height="{bottom + 6}" '
        'font-family="sans-serif" font-size="13">\n'
        '<rect width="100%" height="100%" fill="white"/>\n' + "\n".join(shapes) + "\n</svg>\n"
    )
