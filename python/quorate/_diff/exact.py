"""Reads the values that libraries would round: doubles in manifests, and times stored as INT96."""

from collections.abc import Iterator
from pathlib import Path

import pyarrow as pa
import pyarrow.compute as compute
import pyarrow.parquet as parquet
from pyiceberg.avro.decoder import StreamingBinaryDecoder
from pyiceberg.avro.file import SYNC_SIZE, AvroFile
from pyiceberg.io import InputFile
from pyiceberg.io.pyarrow import schema_to_pyarrow
from pyiceberg.manifest import MANIFEST_ENTRY_SCHEMAS, DataFile, ManifestEntryStatus, ManifestFile
from pyiceberg.schema import Schema
from pyiceberg.typedef import Record

from quorate._compact.convert import too_fine
from quorate._compact.read import NANOS_PER_MICRO, Reader, batches_of, timestamps
from quorate._compact.scratch import Local
from quorate._diff.files import FORMAT, PLACES, Entry, Files
from quorate._diff.projection import DiffProjection

# The latest time in microseconds whose nanoseconds surely fit into 64 bits.
MICROS_MAX = (1 << 63) // NANOS_PER_MICRO - 1


class ExactFiles(Files):
    def entries(self, manifests: list[ManifestFile]) -> Iterator[Entry]:
        """Reads the manifests a second time, but only up to the last partition with a float."""
        inputs = (self.table.io.new_input(one.manifest_path) for one in manifests)
        exact = enumerate(partition for one in inputs for partition in _partitions(one))
        for number, entry in enumerate(super().entries(manifests)):
            values = entry.file.partition
            if any(isinstance(values[at], float) for at in range(len(values))):
                entry.file[PLACES["partition"]] = next(one for at, one in exact if at == number)
            yield entry

    def batches(self, file: DataFile, columns: Schema) -> Iterator[pa.RecordBatch]:
        reader = Reader(self.table, columns)
        reader.schema = schema_to_pyarrow(columns, include_field_ids=False)
        projection = DiffProjection(reader, Local(file, Path()))
        with self.parquet(file) as opened:
            names = list(projection.needed(opened.schema_arrow))
            found = batches_of(opened, names)
            if any(leaf.physical_type == "INT96" for leaf in opened.schema):
                found = _with_nanos(found, self.table.io.new_input(file.file_path), names)
            yield from map(projection.rows, found)


def _partitions(manifest: InputFile) -> Iterator[Record]:
    """Yields the partition of each live file. PyIceberg's fast decoder rounds doubles to floats."""
    with AvroFile[Record](manifest, MANIFEST_ENTRY_SCHEMAS[FORMAT]) as file:
        codec, size = file.header.compression_codec(), len(manifest)
        while file.decoder.tell() < size:
            count, block = file.decoder.read_int(), file.decoder.read_bytes()
            file.decoder.skip(SYNC_SIZE)
            decoder = StreamingBinaryDecoder(codec.decompress(block) if codec else block)
            for _ in range(count):
                status, *_, data_file = file.reader.read(decoder)
                if status != ManifestEntryStatus.DELETED:
                    yield data_file[PLACES["partition"]]


def _with_nanos(
    in_micros: Iterator[pa.RecordBatch], file: InputFile, names: list[str]
) -> Iterator[pa.RecordBatch]:
    """Arrow either cuts off the nanoseconds of INT96, or wraps around after the year 2262."""
    with file.open() as stream, parquet.ParquetFile(stream) as opened:
        for micros, nanos in zip(in_micros, batches_of(opened, names), strict=True):
            exact = micros
            for at, field in enumerate(nanos.schema):
                if _takes_nanos(field.name, micros[at], nanos[at]):
                    exact = exact.set_column(at, field, nanos[at])
            yield exact


def _takes_nanos(name: str, micros: pa.Array, nanos: pa.Array) -> bool:
    """Tells which of two readings of a column is exact. Refuses a column if neither is."""
    pairs = [
        (coarse.view(pa.int64()), fine.view(pa.int64()))
        for coarse, fine in zip(timestamps(micros), timestamps(nanos), strict=True)
        if coarse.type != fine.type
    ]
    if all((compute.max(compute.abs(coarse)).as_py() or 0) <= MICROS_MAX for coarse, _ in pairs):
        return True
    # Both sides wrap around in the same way.
    if all(compute.multiply(coarse, NANOS_PER_MICRO).equals(fine) for coarse, fine in pairs):
        return False
    raise too_fine(name)
