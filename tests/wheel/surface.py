"""Prints the public items of the importable package `quorate`, for tests/surface/python.txt."""

import ast
import inspect
import pkgutil

import quorate
import quorate.fixtures


def offered():
    """Yields a line for each public item."""
    for module in pkgutil.iter_modules(quorate.__path__):
        if not module.name.startswith("_"):
            yield f"module quorate.{module.name}"
    for name, value in vars(quorate.fixtures).items():
        if not name.startswith("_") and inspect.getmodule(value) is quorate.fixtures:
            yield f"fixture {name}"
    for name in {*quorate.__all__, *(name for name in vars(quorate) if not name.startswith("_"))}:
        value = getattr(quorate, name)
        if inspect.isclass(value):
            yield from class_lines(f"quorate.{name}", value)
        elif not inspect.ismodule(value):
            yield f"quorate.{name}{parameters(value)}"


def class_lines(path, cls):
    # Only the package constructs these, and from internal types.
    is_internal = issubclass(cls, quorate.Warehouse | quorate.Watch | quorate.Events)
    yield path if is_internal else path + parameters(cls.__init__)
    for base in cls.__mro__[:-1]:
        is_ours = base.__module__.partition(".")[0] == "quorate"
        if base is not cls and (base.__name__ in quorate.__all__ or not is_ours):
            yield f"{path} extends {base.__name__}"
        for name in members(base) if is_ours else ():
            if not name.startswith("_"):
                yield f"{path}.{name}{parameters(getattr(cls, name, None))}"
            elif name.endswith("__") and name not in ("__init__", "__post_init__"):
                yield f"{path}.{name}"


def members(cls):
    """Yields the names in a class. Only the source shows those that a method assigns to `self`."""
    yield from (name for name in vars(cls) if not name.startswith("_"))
    yield from inspect.get_annotations(cls)
    for node in ast.walk(ast.parse(inspect.getsource(cls))):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), attr=name, ctx=ast.Store()):
                yield name
            case ast.FunctionDef(name=name) if name in vars(cls):
                yield name


def parameters(value):
    """Returns a text such as `(name, *, force=...)`, or an empty one if this is no function."""
    if not (inspect.isfunction(value) or inspect.ismethod(value)):
        return ""
    bare = [
        one.replace(annotation=one.empty, default=one.empty if one.default is one.empty else ...)
        for one in inspect.signature(value).parameters.values()
        if one.name != "self"
    ]
    return str(inspect.Signature(bare)).replace("=Ellipsis", "=...")


if __name__ == "__main__":
    print(*sorted(set(offered())), sep="\n")
