"""Compare seeded histories on real servers and on ours. Exits with 1 if a difference is repeatable."""

from __future__ import annotations

import argparse
import itertools
import sys
import time
import traceback
from collections import Counter
from concurrent.futures import ProcessPoolExecutor, as_completed
from difflib import SequenceMatcher
from pathlib import Path

from tests.histories.comparison import Difference, Record, play, repeatable
from tests.histories.deployment import NODE_COUNTS
from tests.histories.steps import Author


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.histories", description=__doc__)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("last", type=int, nargs="?", help="the last seed")
    parser.add_argument("--topology", nargs="+", choices=NODE_COUNTS, default=list(NODE_COUNTS))
    parser.add_argument("--version", nargs="+", default=["7.2", "8.8", "valkey-9.1"])
    parser.add_argument("--steps", type=int, default=25, help="the length of a history")
    parser.add_argument("--jobs", type=int, default=9, help="the number of parallel histories")
    parser.add_argument("--replays", type=int, default=3, help="how often a difference must come back")
    parser.add_argument("--keep", type=Path, help="save each history's steps and logs in this directory")
    parser.add_argument("--script", type=Path, help="play the steps in this file, with the seed's directives")
    return parser.parse_args()


def _describe(record: Record, differences: list[Difference], verdict: str) -> list[str]:
    """The lines that show the first step with one of these differences."""
    first = differences[0].step
    lines = [f"  {verdict} in step {first + 1}: {record.steps[first]}"]
    for step, (node, subject), *results in differences:
        if step == first:
            real, ours = (result.split(" | ") if result else [] for result in results)
            lines.append(f"    node {node}, {subject}")
            for kind, start, end, our_start, our_end in SequenceMatcher(None, real, ours).get_opcodes():
                if kind != "equal":
                    lines += [f"      real: {part}" for part in real[start:end]]
                    lines += [f"      ours: {part}" for part in ours[our_start:our_end]]
    return lines


def _compare(seed: int, topology: str, version: str, args: argparse.Namespace) -> tuple[str, Counter[str]]:
    """The report and the figures of one history."""
    author = Author(topology, version, seed)

    def replay(steps: list[str]) -> Record:
        remaining = iter(steps)
        return play(topology, version, author.options, lambda _: next(remaining), len(steps))

    if args.script:
        record = replay(args.script.read_text().splitlines())
    else:
        record = play(topology, version, author.options, author.next_step, args.steps)
    if args.keep:
        directory = args.keep / f"{topology}-{version}-{seed}"
        directory.mkdir(parents=True, exist_ok=True)
        for name, text in (record.logs | {"steps.txt": "\n".join(record.steps) + "\n"}).items():
            (directory / name).write_text(text)
    differences = repeatable(record, replay, args.replays)
    compared, in_full = record.compared_steps()
    lines = [f"{topology} {version} seed {seed}: {compared} steps compared, {in_full} of them in full"]
    if reason := record.early_end():
        lines[0] += f"; then {reason}"
    if noise := [each for each in record.differences() if each not in differences]:
        lines += _describe(record, noise[:1], "noise")
    if differences:
        steps = f"--script {args.script}" if args.script else f"--steps {differences[0].step + 1}"
        lines += [
            *_describe(record, differences, "DIFFERENCE"),
            f"  directives: {author.options}",
            f"  replay: python -m tests.histories {seed} --topology {topology} --version {version} {steps}",
        ]
    figures = Counter(compared=compared, in_full=in_full, noisy=bool(noise), different=bool(differences))
    return "\n".join(lines), figures


def main() -> int:
    """Compare the histories that the command line names. Returns the exit code."""
    args = _arguments()
    seeds = range(args.first, (args.last or args.first) + 1)
    histories = list(itertools.product(seeds, args.topology, args.version))
    total: Counter[str] = Counter()
    with ProcessPoolExecutor(min(args.jobs, len(histories))) as pool:
        futures = {}
        for history in histories:
            if 0 < len(futures) < args.jobs:
                time.sleep(1.5)  # Many nodes that start at once would cause timeouts.
            futures[pool.submit(_compare, *history, args)] = history
        for future in as_completed(futures):
            try:
                report, figures = future.result()
            except Exception:
                report, figures = f"ERROR in {futures[future]}\n{traceback.format_exc()}", Counter(errors=1)
            print(report, flush=True)
            total += figures
    print(
        f"{len(histories)} histories, {total['compared']} steps compared, {total['in_full']} of them in full;"
        f" {total['noisy']} histories with noise, {total['different']} with a repeatable difference,"
        f" {total['errors']} with an error"
    )
    return int(total["different"] + total["errors"] > 0 or total["compared"] == 0)


if __name__ == "__main__":
    sys.exit(main())
