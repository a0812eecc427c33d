"""Plots the samples of the soak test, and shows whether each curve is level."""

import csv
import math
import statistics
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

Points = list[tuple[float, float]]

COLORS = "#0072b2", "#d55e00", "#009e73"
PANEL_WIDTH, PANEL_HEIGHT, HEADER_HEIGHT = 480, 200, 30
PLOT_LEFT, PLOT_TOP, PLOT_WIDTH, PLOT_HEIGHT = 60, 42, 400, 125


@dataclass(frozen=True)
class Panel:
    title: str
    curves: dict[str, str]  # the label of each CSV column
    logarithmic: bool = False
    average: Callable[[list[float]], float] = statistics.fmean


def by_node(prefix: str, *numbers: int) -> dict[str, str]:
    return {f"{prefix}_{number}": f"node {number}" for number in numbers}


PANELS = (
    Panel("Steps per second", {"rate": "committed"}),
    # The few samples with a kill would dominate a mean.
    Panel("Latency, ms", {"p99_ms": "p99", "p50_ms": "p50"}, True, statistics.median),
    Panel("Memory of the node that is never killed, MiB", by_node("memory_mib", 1)),
    Panel("Memory of the killed nodes, MiB", by_node("memory_mib", 2, 3)),
    Panel("Disk with the Raft log, MiB", by_node("disk_mib", 1, 2, 3)),
    Panel("Disk of the store alone, MiB", by_node("store_mib", 1, 2, 3)),
    Panel("CPU per step, µs", by_node("cpu_us", 1, 2, 3)),
    Panel("Stored rows", {name: name for name in ("partitions", "keys", "timers")}),
)


def read_curves(path: Path) -> dict[str, Points]:
    curves: dict[str, Points] = {}
    with path.open(newline="") as file:
        for row in csv.DictReader(file):
            for column, cell in row.items():
                points = curves.setdefault(column, [])
                if cell:
                    points.append((float(row["seconds"]), float(cell)))
    return curves


def trends(curves: dict[str, Points], warm_up_s: float, end_s: float) -> Iterator[str]:
    third_s = (end_s - warm_up_s) / 3
    yield f"{'after warm-up':<56}{'first third':>12}{'last third':>12}{'ratio':>8}"
    for panel in PANELS:
        for column, label in panel.curves.items():
            first = [y for x, y in curves[column] if warm_up_s <= x <= warm_up_s + third_s]
            last = [y for x, y in curves[column] if x >= end_s - third_s]
            if first and last:
                before, after = panel.average(first), panel.average(last)
                ratio = f"{after / before:.2f}" if before else "-"
                yield f"{panel.title + ': ' + label:<56}{before:>12,.1f}{after:>12,.1f}{ratio:>8}"


def linear_ticks(maximum: float) -> list[float]:
    """Round values from 0 to at least `maximum`."""
    maximum = maximum or 1
    magnitude = 10 ** math.floor(math.log10(maximum / 5))
    step = next(each * magnitude for each in (1, 2, 5, 10) if each * magnitude * 6 >= maximum)
    return [index * step for index in range(math.ceil(maximum / step) + 1)]


def decade_ticks(values: list[float]) -> list[float]:
    low, high = (math.floor(math.log10(max(each, 0.1))) for each in (min(values), max(values)))
    return [10.0**exponent for exponent in range(low, high + 2)]


def text(x: float, y: float, content: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" {attributes}>{content}</text>'


def draw(panel: Panel, curves: dict[str, Points], warm_up_s: float, end_s: float) -> Iterator[str]:
    values = [y for column in panel.curves for _, y in curves[column]] or [1]
    ticks = decade_ticks(values) if panel.logarithmic else linear_ticks(max(values))
    bottom = PLOT_TOP + PLOT_HEIGHT

    def scale(value: float) -> float:
        return math.log10(value) if panel.logarithmic else value

    def x_of(seconds: float) -> float:
        return PLOT_LEFT + PLOT_WIDTH * min(1, seconds / end_s)

    def y_of(value: float) -> float:
        low, high = scale(ticks[0]), scale(ticks[-1])
        return bottom - PLOT_HEIGHT * (scale(max(value, ticks[0])) - low) / (high - low)

    yield text(PLOT_LEFT, 18, panel.title, 'font-weight="bold" font-size="13"')
    width = x_of(warm_up_s) - PLOT_LEFT
    yield f'<path d="M{PLOT_LEFT} {PLOT_TOP}h{width:.0f}V{bottom}H{PLOT_LEFT}" fill="#f0f0f0"/>'
    for tick in ticks:
        yield f'<path d="M{PLOT_LEFT} {y_of(tick):.0f}h{PLOT_WIDTH}" stroke="#ddd"/>'
        yield text(PLOT_LEFT - 6, y_of(tick) + 4, f"{tick:,.8g}", 'text-anchor="end"')
    for minutes in linear_ticks(end_s / 60):
        if minutes * 60 <= end_s * 1.01:
            yield text(x_of(minutes * 60), bottom + 18, f"{minutes:g}", 'text-anchor="middle"')
    for (_, before), (seconds, after) in zip(curves["kills"], curves["kills"][1:]):
        if after > before:
            yield f'<path d="M{x_of(seconds):.0f} {bottom}v5" stroke="#c00"/>'
    for index, ((column, label), color) in enumerate(zip(panel.curves.items(), COLORS)):
        points = " ".join(f"{x_of(x):.1f},{y_of(y):.1f}" for x, y in curves[column])
        yield f'<polyline points="{points}" fill="none" stroke="{color}"/>'
        yield text(PLOT_LEFT + 75 * index, 34, label, f'fill="{color}"')


def plot(curves: dict[str, Points], warm_up_s: float, end_s: float) -> Iterator[str]:
    width, height = 2 * PANEL_WIDTH, HEADER_HEIGHT + math.ceil(len(PANELS) / 2) * PANEL_HEIGHT
    yield (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="11" fill="#222">'
    )
    yield f'<rect width="{width}" height="{height}" fill="white"/>'
    legend = "Time is in minutes. The warm-up is shaded, and red marks are leader kills."
    yield text(PLOT_LEFT, 20, legend, 'font-size="13"')
    for index, panel in enumerate(PANELS):
        x, y = index % 2 * PANEL_WIDTH, HEADER_HEIGHT + index // 2 * PANEL_HEIGHT
        yield f'<g transform="translate({x} {y})">'
        yield from draw(panel, curves, warm_up_s, end_s)
        yield "</g>"
    yield "</svg>"


def report(path: Path, warm_up_s: float) -> None:
    """Writes the plot beside the CSV file."""
    curves = read_curves(path)
    end_s = curves["seconds"][-1][0]
    svg = path.with_suffix(".svg")
    svg.write_text("\n".join(plot(curves, warm_up_s, end_s)) + "\n", encoding="utf-8")
    kills, violations = curves["kills"][-1][1], curves["violations"][-1][1]
    cpu = statistics.fmean(percent for _, percent in curves["total_cpu_percent"])
    print(f"{svg}: {end_s:.0f} s, {kills:.0f} kills, {violations:.0f} violations")
    print(f"the nodes and the clients used {cpu:.1f}% of one core")
    if end_s > warm_up_s:
        print("\n".join(trends(curves, warm_up_s, end_s)))
    else:
        print(f"no trends yet: the warm-up lasts {warm_up_s:.0f} s")
