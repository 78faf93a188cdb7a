"""Programs of earlier releases, on their own bindings and on today's. Needs `make demo` and the git history."""

import pytest


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "long: runs in `make test-long` instead of `make test`")
