"""Writes the results of bench/publish between the markers of docs/reference/benchmarks.md and README.md."""

import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from comparisons import cold_store
from measuring.harness import HEADINGS, number
from publishing import summaries
from publishing.chart import draw
from publishing.headlines import Headlines, Rows
from publishing.summaries import markdown
from measuring.report import ROOT


def rows_of(name: str, document: Any) -> Rows:
    """A benchmark's figures by row, system and heading."""
    if name == "vs_etcd":
        return store_rows(document)
    rows: Rows = {}
    if name in ("coordination", "event_logs"):
        for title, one in document["rows"].items():
            row, _, system = title.partition(": ")
            if not row.endswith(" 1 client"):  # which has only one round
                figures = {"per second": one["per_s"], "p50 us": one["p50_ms"] * 1e3, "p99 us": one["p99_ms"] * 1e3}
                rows.setdefault(row, {})[system] = figures
        return rows
    for row, systems in document["rows"].items():
        for system, one in systems.items():
            figures = {heading: one[key] for key, heading in HEADINGS.items() if one[key]}
            rows.setdefault(row, {})[system] = figures | one["figures"] | one["maxima"]
    return rows


def store_rows(document: Any) -> Rows:
    def figures(one: Any) -> dict[str, float]:
        shown = {"per second": one["ops_per_s"], "p50 us": one["p50_us"], "p99 us": one["p99_us"]}
        if "member_peak_bytes" in one:
            shown["CPU us/op"] = one["members_cpu_us_per_op"] + one["client_cpu_us_per_op"]
            shown["peak MiB of a member"] = one["member_peak_bytes"] / 2**20
            shown["KiB/op that it writes"] = one["member_written_bytes_per_op"] / 2**10
        return shown

    rows = {row: {re.sub(r" [\d.]+", "", system): figures(one) for system, one in systems.items()}
            for row, systems in document["rows"].items()}  # fmt: skip
    for key, row in cold_store.ROWS.items():
        sizes = document["cold_store"][key]
        rows[f"by size: {row}"] = {f"{size} store": figures(one) for size, one in sizes.items()}
    return rows


def table_of(rows: Rows) -> str:
    headings = list(dict.fromkeys(name for systems in rows.values() for one in systems.values() for name in one))
    table = [["", "", *headings]]
    for row, systems in rows.items():
        for place, (system, one) in enumerate(systems.items()):
            table.append(["" if place else row, system, *(number(one[h]) if h in one else "" for h in headings)])
    return markdown(table)


def filled(page: str, blocks: Mapping[str, str]) -> str:
    for name, text in blocks.items():
        before, mark, rest = page.partition(f"<!-- written by bench/publish: {name} -->\n")
        if not mark or "<!-- end -->" not in rest:
            raise SystemExit(f"bench: a page has lost the markers around its block `{name}`; put them back")
        page = f"{before}{mark}{text}\n\n{rest[rest.index('<!-- end -->') :]}"
    return page


def merged(benchmarks: Iterable[Rows]) -> Rows:
    """Benchmarks may have rows of the same name. The first one with a system gives its figures."""
    rows: Rows = {}
    for each in benchmarks:
        for row, systems in each.items():
            rows[row] = systems | rows.get(row, {})
    return rows


def write(documents: Mapping[str, Any], folder: Path) -> None:
    """Reads the repository's pages, and writes them under `folder`."""
    rows = {name: rows_of(name, document) for name, document in documents.items() if name not in summaries.OF}
    rows["vs_release"] = {
        goal["row"]: {HEADINGS[goal["figure"]]: {"to 0.4": goal["ratio"]}} for goal in documents["vs_release"]["goals"]
    }
    headlines = Headlines(merged(rows.values()))
    blocks = {"machine": " ".join(dict.fromkeys(document["machine"] for document in documents.values()))}
    peers = {row: rows["distance"].pop(row) for row in list(rows["distance"]) if row.startswith("memory")}
    rows["logs"] = rows.pop("event_logs") | rows.pop("coordination")
    blocks |= {name: table_of(each) for name, each in (rows | {"peers": peers}).items()}
    blocks |= {name: summarize(documents[name]) for name, summarize in summaries.OF.items()}
    (folder / "docs/reference").mkdir(parents=True, exist_ok=True)
    machine = documents["vs_grpc"]["machine"].partition(" TCP's")[0]
    summary = {"headlines": f"{markdown(headlines.table())}\n\n{machine}"}
    for page, texts in ("docs/reference/benchmarks.md", blocks), ("README.md", summary):
        (folder / page).write_text(filled(Path(ROOT, page).read_text(), texts))
    (folder / "docs/reference/benchmarks.svg").write_text(draw(list(headlines.bars())))
