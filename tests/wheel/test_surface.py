"""The package keeps what its releases have offered, and offers nothing by accident."""

import pytest
import surface


def test_everything_that_a_list_names_is_still_there():
    offered = set(surface.offered())
    gone = [
        f"{file}: {old}"
        for file, lines in surface.lists().items()
        for old in lines
        if not any(surface.allows(new, old) for new in offered)
    ]
    assert not gone, "\n".join(["gone or changed; see tests/surface/README.md:", *gone])


def test_everything_public_is_in_a_list():
    new = surface.unlisted()
    advice = "begin these names with `_`, or add the lines to tests/surface/unreleased.python:"
    assert not new, "\n".join([advice, *new])


@pytest.mark.parametrize(
    ("old", "new", "is_allowed"),
    [
        ("f(a)", "f(a=..., b=...)", True),
        ("f(*, a, b)", "f(b, a)", True),
        ("f()", "g()", False),
        ("f()", "f", False),
        ("f", "f()", False),
        ("f(a=...)", "f()", False),
        ("f(a=...)", "f(a)", False),
        ("f(*, a=...)", "f(*, a)", False),
        ("f(a)", "f(a, b)", False),
        ("f(a, b)", "f(b, a)", False),
        ("f(a)", "f(*, a)", False),
        ("f(a)", "f(a, /)", False),
        ("f(*a)", "f(**a)", False),
    ],
)
def test_a_signature_may_only_allow_more(old, new, is_allowed):
    assert surface.allows(new, old) == is_allowed
