"""The example of the README. Only the address and the login are those of the team."""

from manual import block

exec(block("../README.md", "lake.branch("), {})
