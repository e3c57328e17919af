"""Appends rows until standard input is closed, and then reads all of them.

Usage: appends.py PATIENCE_SECONDS, with tests/lake on the path. Prints an empty line for each
acknowledged append, and at the end a check in the form of maintained.py.
"""

import logging
import select
import sys
from collections import Counter
from itertools import cycle

import maintained
from clients import COLUMNS

PAUSE_SECONDS = 1

# PyIceberg warns of each commit that it repeats.
logging.getLogger("pyiceberg").setLevel(logging.ERROR)
maintained.PATIENCE_SECONDS = int(sys.argv[1])
writer = maintained.Writer()
writer.lakes[0].create_namespace("proof")
for name in maintained.TABLES:
    writer.lakes[0].create_table(name, COLUMNS, properties=maintained.TABLE)

names = cycle(maintained.TABLES)
while not select.select([sys.stdin], [], [], PAUSE_SECONDS)[0]:
    writer.append(next(names))
    print(flush=True)
    # The frontends take turns.
    writer.lakes.append(writer.lakes.pop(0))

scans = (table.scan().to_arrow() for table in writer.tables())
found = Counter(row for scan in scans for row in scan["id"].to_pylist())
lost = len(writer.acknowledged - found.keys())
twice = found.total() - len(found)
foreign = len(found.keys() - writer.acknowledged - writer.unanswered)
measured = f"{found.total()}: {lost} LOST, {twice} DUP, {foreign} PHANTOM"
maintained.report("rows in PyIceberg", measured, lost + twice + foreign)
