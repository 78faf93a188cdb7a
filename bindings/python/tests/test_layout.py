"""Public names do not show the private subpackages, so pickles and reprs survive a move of the source."""

import inspect
import pickle
from contextlib import suppress

import aspen
import pytest
from aspen import aio


@pytest.mark.parametrize("module", [aspen, aio])
def test_public_names_have_a_public_module(module):
    things = {name: thing for name in module.__all__ if callable(thing := getattr(module, name))}
    assert {name: thing.__module__ for name, thing in things.items() if "._" in thing.__module__} == {}
    for name, thing in things.items():
        if thing.__name__ == name:
            assert pickle.loads(pickle.dumps(thing)) is thing


@pytest.mark.parametrize("module", [aspen, aio])
def test_a_class_never_shows_the_source_of_something_else(module):
    for name in module.__all__:
        if isinstance(thing := getattr(module, name), type) and thing.__module__ == module.__name__:
            with suppress(OSError):
                assert f"class {thing.__name__}" in inspect.getsource(thing)
