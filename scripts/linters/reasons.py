"""Reads capi/reasons.def, and checks that no other product code decides by the message of an error."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

TABLE = "capi/reasons.def"

PRODUCT = re.compile(r"(core|capi|tools|layers|bindings)/.*\.(h|c|cc|cpp|hpp|py|js|mjs|go)")
NOT_PRODUCT = re.compile(r"^core/lab/|/tests?/|/testdata/|/test_|_(test|fuzz|gen)\.|_check\.h|^core/base/reason\.")

_TEXT = r"(?:\b[mM]essage|\.what\(\)|\.Error\(\)|[.>]trouble|\breason|\bstr\((?:e|err|error|exc)\))"
_METHOD = r"contains|r?find|starts_?with|ends_?with|includes|indexOf|match|search"
SEARCH = re.compile(
    rf"""{_TEXT}\)?\s*\.(?i:{_METHOD})\(
       | (?:\b[mM]essage|\.what\(\)\)?|\.Error\(\))\ [=!]==?\ ["']\w
       | ["']\ (?:not\ )?in\ [\w.]*{_TEXT}
       | (?:strstr|regex_search|regex_match|strings\.(?:Contains|Has\w+|Index)|\.test)\([\w.()>-]*{_TEXT}
       | re\.(?:search|match|fullmatch)\(.*,\ [\w.]*{_TEXT}""",
    re.VERBOSE,
)

# How many searches a file may have, and why a reason cannot replace them.
FOREIGN = "the message is another program's"
REWORDS = "it only rewords the message"
ALLOWED = {
    "capi/calls/module_call.cc": (1, REWORDS),
    "core/kv_service/router.cc": (1, REWORDS),
    "core/modules/bus/redis_broker.cc": (2, FOREIGN),
    "core/net/tunnel/tunnel_protocol.cc": (1, "the message is no error"),
    "layers/secrets/age_plugin.cpp": (1, REWORDS),
    "layers/secrets/command.cpp": (1, REWORDS),
    "layers/sql/command.cpp": (1, REWORDS),
    "layers/sql/connection.cpp": (4, FOREIGN),
    "tools/commands/plugin_command.cc": (2, REWORDS),
    "tools/support/failure.cc": (1, "it indents a handler's stack trace"),
}


@dataclass(frozen=True)
class Reason:
    name: str
    codes: list[str]  # none if it is only for the engine
    text: str
    phrases: dict[str, int]  # with the number of string literals that have each


def read_reasons(table: str) -> list[Reason]:
    phrases = re.findall(r'^ASPEN_PHRASE\((\w+), (\d+), "(.*)"\)', table, re.MULTILINE)
    return [
        Reason(name, codes.split(), text, {phrase: int(places) for owner, places, phrase in phrases if owner == name})
        for name, codes, text in re.findall(r'^ASPEN_REASON\((\w+),\s+"(.*?)",\s+"(.*?)",', table, re.MULTILINE)
    ]


def is_product(path: str) -> bool:
    return bool(PRODUCT.fullmatch(path)) and not NOT_PRODUCT.search(path)


def find_searches(sources: Mapping[str, str]) -> Iterator[str]:
    for path, text in sources.items():
        found = list(SEARCH.finditer(text))
        if len(found) > ALLOWED.get(path, (0, ""))[0]:
            for match in found:
                line = text.count("\n", 0, match.start()) + 1
                yield f"{path}:{line}: searches the message of an error; use a reason of {TABLE}"


def string_literals(sources: Mapping[str, str]) -> str:
    """Those of the engine and the layers, one a line. Adjacent ones are joined."""
    code = "\n".join(text for path, text in sources.items() if path.startswith(("core/", "layers/")))
    return "\n".join(re.findall(r'//.*|"((?:[^"\\\n]|\\.)*)"', re.sub(r'"\n\s*"', "", code)))


def find_lost_phrases(table: str, sources: Mapping[str, str]) -> Iterator[str]:
    literals = string_literals(sources)
    for reason in read_reasons(table):
        for phrase, places in reason.phrases.items():
            if (count := literals.count(phrase)) < places:
                yield (
                    f'{TABLE}:1: {count} of {places} messages still have "{phrase}", which gives them the reason '
                    f"{reason.name}; keep the phrase, or lower the number if a message is gone"
                )
