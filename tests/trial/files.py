"""Reads the rows of snapshots from the warehouse, and watches its files come and go."""

import functools
import json
import math
import os
import threading
import time
from contextlib import suppress

from pyiceberg.io import pyarrow as reader
from pyiceberg.manifest import read_manifest_list
from pyiceberg.table import DataScan
from pyiceberg.table.metadata import TableMetadataUtil
from stores import IO, below, local
from values import rows_of

WATCH_SECONDS = 1
# A clean may act on what it saw before a commit for as long as its lease holds.
LEASE_SECONDS = 30
# PyIceberg reads INT96 as nanoseconds, and would show and write other years than a file has.
reader._get_file_format = functools.partial(
    reader._get_file_format, coerce_int96_timestamp_unit="us"
)


class Unreadable(Exception):
    """A snapshot gives no rows. `late` is true if the cause is a writer that was too slow."""

    def __init__(self, text, late=False):
        super().__init__(text)
        self.late = late


class Files:
    """Files never change. So each snapshot is scanned once; later its files only have to exist."""

    def __init__(self, warehouse, longest_write):
        self.warehouse, self.longest_write = warehouse, longest_write
        self.manifests, self.entries, self.scans = {}, {}, {}
        # The times at which each file was written, first needed by a table, and last seen.
        self.written, self.needed, self.seen = {}, {}, {}
        # The files whose writers may take any time.
        self.held = set()
        self.ended = threading.Event()

    def watch(self):
        while not self.ended.wait(WATCH_SECONDS):
            now, files = time.time(), below(self.warehouse)
            self.seen.update(dict.fromkeys(files, now))
            for file in files - self.written.keys():
                with suppress(FileNotFoundError):
                    self.written[file] = os.stat(file).st_ctime

    def was_late(self, file):
        """Returns whether a missing file was an old orphan for the clean that has deleted it."""
        needed = self.needed[file]
        slow = needed - self.written.get(file, math.inf) > self.longest_write
        return slow and self.seen[file] < needed + LEASE_SECONDS and file not in self.held

    def require(self, *urls):
        files, now = [local(url) for url in urls], time.time()
        for file in files:
            self.needed.setdefault(file, now)
        if missing := [file for file in files if not os.path.exists(file)]:
            file = min(missing, key=self.was_late)
            seen = (
                time.strftime("%T", time.localtime(self.seen[file]))
                if file in self.seen
                else "never"
            )
            raise Unreadable(f"{file} is missing (last seen: {seen})", self.was_late(file))

    def cached(self, cache, key, urls, read):
        self.require(*urls)
        if key not in cache:
            try:
                cache[key] = read()
            except Exception as error:
                self.require(*urls)
                raise Unreadable(f"PyIceberg fails: {error!r}") from error
        return cache[key]

    def tree(self, snapshot):
        """Returns the URLs of all files of a snapshot."""

        def of_manifest(manifest):
            def read():
                return [entry.data_file.file_path for entry in manifest.fetch_manifest_entry(IO)]

            url = manifest.manifest_path
            return [url, *self.cached(self.entries, url, [url], read)]

        root = snapshot["manifest-list"]
        manifests = self.cached(
            self.manifests, root, [root], lambda: list(read_manifest_list(IO.new_input(root)))
        )
        return [root, *(url for manifest in manifests for url in of_manifest(manifest))]

    def rows(self, version, earlier=None):
        """Returns the rows of the head, or of an earlier snapshot, in a list."""
        wanted = earlier or version.head
        if wanted is None:
            return []
        if wanted not in version.snapshots:
            raise Unreadable(f"the table has no snapshot {wanted}")
        snapshot, schema = version.snapshots[wanted], version.metadata["current-schema-id"]
        if earlier:
            schema = snapshot.get("schema-id", schema)

        def scan():
            metadata = TableMetadataUtil.parse_raw(json.dumps(version.metadata))
            return rows_of(DataScan(metadata, IO, snapshot_id=earlier).to_arrow())

        mapping = version.metadata.get("properties", {}).get("schema.name-mapping.default")
        key = (snapshot["manifest-list"], schema, mapping)
        rows = self.cached(self.scans, key, self.tree(snapshot), scan)
        has_null = any(v is None for _, v, *_ in rows)
        if not earlier and version.columns["v"]["required"] and has_null:
            raise Unreadable("a required column has a NULL, which Spark reads as 0")
        return rows
