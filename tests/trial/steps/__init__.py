"""Collects the kinds of steps: the functions with `@step` in the files of this folder."""

import importlib
import pkgutil

KINDS = {}


def step(weight):
    """Adds a function of a `History` as a kind of step. The weight says how often it is chosen."""

    def add(kind):
        assert kind.__name__ not in KINDS
        kind.weight, KINDS[kind.__name__] = weight, kind
        return kind

    return add


for module in pkgutil.iter_modules(__path__):
    importlib.import_module(f"{__name__}.{module.name}")
