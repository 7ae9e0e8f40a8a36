"""The command line: ``python -m tests.bug_search.corpus [PROJECT...]``."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import click

from tests.bug_search.corpus.findings import Finding, compare, from_list, from_report, summary
from tests.bug_search.corpus.projects import ROOT, Project, install_product, read_projects

_HERE = Path(__file__).parent
_CACHE = Path.home() / ".cache/pyredis-cluster/corpus"
_PATH = click.Path(path_type=Path, resolve_path=True)
_EXISTING = click.Path(path_type=Path, resolve_path=True, exists=True)


def run(project: Project, product: Path, results: Path, search: bool) -> bool:
    """Install and test a project, replace its files in `results`, and return whether it passed."""
    log, report, seconds = (results / f"{project.name}.{suffix}" for suffix in ("log", "json", "seconds"))
    report.unlink(missing_ok=True)
    try:
        project.install()
    except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as error:
        log.write_text(error.output)
        click.echo(f"{project.name} could not be installed: see {log}", err=True)
        return False
    code, duration_s = project.test(product, log, report if search else None)
    seconds.write_text(f"{duration_s:.0f}")
    click.echo(f"{project.name} exited with {code} after {duration_s:.0f} s: see {log}", err=True)
    return code == 0


def show(name: str, results: Path, update: bool) -> tuple[list[Finding], bool]:
    """Print how a report differs from its list. Raises ClickException if the list is malformed.

    Returns the labelled findings, and whether the search was complete and the list is up to date.
    """
    try:
        report = json.loads((results / f"{name}.json").read_text())
        seconds = (results / f"{name}.seconds").read_text()
    except (FileNotFoundError, json.JSONDecodeError):
        click.echo(f"{name}: NO REPORT in {results}")
        return [], False
    labels = _HERE / "labels" / f"{name}.txt"
    try:
        listed = from_list(labels.read_text()) if labels.exists() else []
    except ValueError as error:
        raise click.ClickException(f"{labels}: {error}") from None
    findings, changes = compare(listed, from_report(report))
    problems = report["errors"] or ([] if report["tried"] else ["no fault was tried"])
    errors = [each.label for each in findings if each.level == "error"]
    click.echo(
        f"{name}: {seconds} s, {report['tried']} of {report['points']} points tried,"
        f" {errors.count('bug')} of {len(errors)} errors are bugs, {len(findings) - len(errors)} warnings"
    )
    for line in changes + [f"INCOMPLETE: {problem.splitlines()[-1]}" for problem in problems]:
        click.echo(f"  {line}")
    # An incomplete search must not delete the labels of findings that it did not reach.
    if update and not (problems and listed):
        labels.write_text("".join(f"{finding}\n" for finding in findings))
    return findings, not problems and (update or not changes)


@click.command(context_settings={"show_default": True})
@click.argument("names", nargs=-1, metavar="[PROJECT]...")
@click.option("--projects", "files", type=_EXISTING, multiple=True, help="A TOML file with more projects.")
@click.option("--checkout", type=_EXISTING, default=ROOT, help="The checkout of pyredis-cluster to run.")
@click.option("--results", type=_PATH, default=_CACHE / "results", help="Directory for output and JSON.")
@click.option("--jobs", type=click.IntRange(1), default=1, help="Number of projects to run at once.")
@click.option("--kept", is_flag=True, help="Compare the reports in --results without searching again.")
@click.option("--update", is_flag=True, help="Rewrite the lists. New findings are unlabelled.")
@click.option("--tests-only", is_flag=True, help="Only check that the tests pass, without the search.")
def main(
    names: tuple[str, ...],
    files: tuple[Path, ...],
    checkout: Path,
    results: Path,
    jobs: int,
    kept: bool,
    update: bool,
    tests_only: bool,
) -> None:
    """Search the projects for bugs, by default all, and fail if the findings differ from the lists."""
    projects = read_projects([_HERE / "projects.toml", *files], _CACHE)
    names = tuple(dict.fromkeys(names or projects))
    if unknown := [name for name in names if name not in projects]:
        raise click.UsageError(f"unknown project {unknown[0]}; choose from {', '.join(projects)}")
    if tests_only and (kept or update):
        raise click.UsageError("--tests-only cannot be combined with --kept or --update")
    if not kept:
        results.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(prefix="corpus-") as directory, ThreadPoolExecutor(jobs) as pool:
            product = Path(directory, "site-packages")
            install_product(checkout, product)
            run_one = partial(run, product=product, results=results, search=not tests_only)
            passed = list(pool.map(run_one, [projects[name] for name in names]))
        if tests_only:
            sys.exit(not all(passed))
    by_runner: dict[str, list[Finding]] = {}
    all_agree = True
    for name in names:
        findings, agrees = show(name, results, update)
        by_runner.setdefault("pytest" if projects[name].pytest else "run", []).extend(findings)
        all_agree &= agrees
    for runner, findings in by_runner.items():
        click.echo("\n".join(["", f"Under {runner}:", *summary(findings)]))
    sys.exit(not all_agree)


if __name__ == "__main__":
    main()
