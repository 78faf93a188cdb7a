"""Which steps of scripts/test a change needs."""

import subprocess
from fnmatch import fnmatchcase

# The first pattern that fits a file decides. Any other file, such as the engine's, needs all steps.
STEPS_OF = {
    "scripts/check_results.json": "",
    "*.md": "demo docs",
    "docs/*": "demo docs",
    "bindings/python/tests/*": "python",
    "bindings/python/*": "demo python live docs",
    "bindings/node/test/*": "node",
    "bindings/node/*": "demo node live docs",
    "bindings/go/*_test.go": "go",
    "bindings/go/*": "demo go live docs",
    "core/lab/world/*": "build demo live proofs cpp",
    "core/lab/*": "build proofs cpp",
    "*_test.cc": "build cpp",
    "layers/*": "build demo commands docs cpp",
    "tools/tests/*": "build demo commands cpp",
    "cross_lang_tests/live/*": "demo live",
    "cross_lang_tests/released/*": "demo live",
    "cross_lang_tests/python/*": "decoder",
    "examples/*": "build demo live docs",
    "deploy/*": "demo live",
    "bench/*": "build cpp",
    "proofs/*": "build proofs",
    "torture/*": "build python cpp",
}


def changed_files(root: str, since: str) -> list[str]:
    """Also those that are not committed, new or deleted."""
    listings = ["diff", "-z", "--name-only", "--no-renames", since, "--"], ["ls-files", "-zo", "--exclude-standard"]
    try:
        text = "".join(subprocess.check_output(["git", *listing], cwd=root, text=True) for listing in listings)
    except subprocess.CalledProcessError:
        raise SystemExit(f"test: cannot compare with {since}; name a commit of this checkout") from None
    return text.split("\0")[:-1]


def steps_for(files: list[str], every: list[str]) -> list[str]:
    needed: set[str] = set()
    for file in files:
        needed.update(next((steps.split() for pattern, steps in STEPS_OF.items() if fnmatchcase(file, pattern)), every))
    return [step for step in every if step in {"setup", "engine", "lint", *needed}] if needed else []
