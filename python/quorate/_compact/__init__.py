"""The steps of the script `quorate-compact`, which `quorate.compact` starts."""
