"""PyIceberg's access to the files of one table, with requests that the catalog signs."""

from __future__ import annotations

from typing import Any

from fsspec import AbstractFileSystem
from pyiceberg.io import S3_SIGNER
from pyiceberg.io.fsspec import SIGNERS, FsspecFileIO
from pyiceberg.typedef import Properties

# The event of botocore at which PyIceberg asks for a signature.
SIGNING_EVENT = "before-sign.s3"


class SignedFileIO(FsspecFileIO):
    """Has a client of S3 to itself, so each request is signed for this table and this login.

    PyIceberg takes the one client that fsspec keeps for an endpoint, and gives that client the
    signer of the table that came last. The catalog then refuses the files of the other tables.
    """

    def __init__(self, properties: Properties) -> None:
        super().__init__(properties)
        self._own_s3: AbstractFileSystem | None = None

    def _get_fs(self, scheme: str, hostname: str | None = None) -> AbstractFileSystem:
        if scheme not in ("s3", "s3a", "s3n"):
            return super()._get_fs(scheme, hostname)

        # Two threads may each make a client. Both clients work, so no lock is needed.
        if self._own_s3 is None:
            shared = super()._get_fs(scheme, hostname)
            own = type(shared)(**shared.storage_options, skip_instance_cache=True)
            signer = SIGNERS[self.properties[S3_SIGNER]](self.properties)
            own.s3.meta.events.register_last(SIGNING_EVENT, signer)
            self._own_s3 = own
        return self._own_s3

    def __getstate__(self) -> dict[str, Any]:
        # A pickled client would come back without its signer.
        return super().__getstate__() | {"_own_s3": None}
