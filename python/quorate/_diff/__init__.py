"""Computes and prints the diffs whose types `quorate.diff` has. `command` is `quorate-diff`."""
