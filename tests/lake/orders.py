"""Changes the table shop.orders with PyIceberg, and prints the ids that it has then.

Usage: orders.py STEP... The step +ID appends a row, and =ID replaces all rows by one.
"""

import sys

from clients import pyiceberg, rows

table = pyiceberg(0).load_table("shop.orders")
for step in sys.argv[1:]:
    change = {"+": table.append, "=": table.overwrite}[step[0]]
    change(rows(int(step[1:])))
print(*sorted(table.scan().to_arrow()["id"].to_pylist()))
