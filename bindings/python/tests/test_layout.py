"""Public names do not show the private subpackages, so pickles and reprs survive a move of the source."""

import pickle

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
