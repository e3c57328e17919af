"""Works as the user `etl`, who may only create namespaces, and prints the refusal or the rows.

Usage: weak.py create | weak.py append
"""

import sys

from clients import COLUMNS, pyiceberg, rows
from pyiceberg.exceptions import ForbiddenError

lake = pyiceberg(0, credential="etl:secret")
if sys.argv[1] == "create":
    lake.create_namespace("own")
    lake.create_table("own.plain", COLUMNS).append(rows(1))
    with lake.create_table_transaction("own.staged", COLUMNS) as staged:
        staged.append(rows(1, 2))
    for name in sorted(lake.list_tables("own")):
        print(name[1], lake.load_table(name).scan().to_arrow().num_rows)
        lake.drop_table(name)
    lake.drop_namespace("own")
try:
    orders = lake.load_table("shop.orders")
    orders.append(rows(1, 2, 3))
    print("orders", orders.scan().to_arrow().num_rows)
except ForbiddenError as refusal:
    print(refusal)
