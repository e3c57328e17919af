"""Starts the trial. docs/internals/reliability.md describes it."""

import sys

import ports

if __name__ == "__main__":
    # The clients of tests/lake read their addresses when they are imported.
    ports.publish()
    import series

    sys.exit(series.main())
