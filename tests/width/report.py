"""Writes the results as a table and as a chart, with the worst ratio first."""

from dataclasses import dataclass
from pathlib import Path

import matplotlib
from matplotlib.figure import Figure

MARKERS = {"rust": "o", "ts": "^"}


@dataclass(frozen=True)
class Result:
    feature: str
    rows: int
    language: str
    interface: str
    peer: str
    #: The position of the program among those under test.
    program: int
    seconds: float
    peer_seconds: float

    @property
    def ratio(self) -> float:
        return self.seconds / self.peer_seconds

    @property
    def case(self) -> tuple[str, ...]:
        return self.feature, f"{self.rows:,}", self.language, self.interface


def duration(seconds: float) -> str:
    return f"{seconds * 1000:,.{3 if seconds < 0.01 else 1}f}"


def markdown(results: list[Result], programs: list[str]) -> str:
    """Lists the results of the last program, and their times to those of each earlier program."""
    *earlier, _ = range(len(programs))
    seconds = {(one.program, one.case): one.seconds for one in results}
    head = ["ratio", "feature", "rows", "service", "interface", "ms", "peer", "its ms"]
    lines = [head + [f"to {programs[at]}" for at in earlier]]
    for one in sorted(results, key=lambda one: -one.ratio):
        if one.program == len(earlier):
            olds = (seconds.get((at, one.case)) for at in earlier)
            line = [f"{one.ratio:,.2f}", *one.case, duration(one.seconds), one.peer]
            line += [duration(one.peer_seconds)]
            lines.append(line + [f"{one.seconds / old:.2f}" if old else "" for old in olds])
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    lines.insert(1, ["-" * width for width in widths])
    padded = (map(str.ljust, line, widths, strict=True) for line in lines)
    return "".join(f"| {' | '.join(line)} |\n" for line in padded)


def draw(results: list[Result], programs: list[str], file: Path) -> None:
    """Draws a panel for each size, a line for each feature, and a mark for each interface."""
    worst_first = sorted(results, key=lambda one: (-one.program, -one.ratio))
    labels = list(dict.fromkeys(f"{one.feature} ({one.peer})" for one in worst_first))
    sizes = sorted({one.rows for one in results})
    figure = Figure(figsize=(5 + 4 * len(sizes), 1.5 + len(labels) / 4), layout="constrained")
    [panels] = figure.subplots(1, len(sizes), sharex=True, sharey=True, squeeze=False)
    series = {}
    for one in results:
        place = labels.index(f"{one.feature} ({one.peer})")
        colour = "C0" if one.program == len(programs) - 1 else f"C{one.program + 1}"
        marks = panels[sizes.index(one.rows)].plot(
            one.ratio, place, MARKERS[one.language], color=colour, alpha=0.6
        )
        series[f"{programs[one.program]}, {one.language}"] = marks[0]
    for panel, rows in zip(panels, sizes, strict=True):
        panel.set(title=f"{rows:,} rows", xscale="log", xlabel="time, as a multiple of the peer's")
        panel.set(yticks=range(len(labels)), yticklabels=labels, ylim=(len(labels), -1))
        panel.axvline(1, color="black", linewidth=1)
        panel.grid(alpha=0.3)
    figure.legend(series.values(), series.keys(), loc="outside upper center", ncols=2)
    with matplotlib.rc_context({"svg.fonttype": "none"}):
        figure.savefig(file)
