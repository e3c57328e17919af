"""PyIceberg's access to the files of one table, with requests that the catalog signs."""

from __future__ import annotations

from functools import partial
from typing import Any

from fsspec import AbstractFileSystem
from pyiceberg.io import S3_SIGNER
from pyiceberg.io.fsspec import SCHEME_TO_FS, SIGNERS, FsspecFileIO, S3RequestSigner, S3V4RestSigner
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
            self._own_s3 = self._new_s3(scheme)
        return self._own_s3

    def _new_s3(self, scheme: str) -> AbstractFileSystem:
        from botocore import UNSIGNED

        # PyIceberg only translates the settings here. If it saw the signer, it would put that on
        # the shared client, and other catalogs of this process would sign with this login.
        settings = {name: value for name, value in self.properties.items() if name != S3_SIGNER}
        shared = SCHEME_TO_FS[scheme](settings)
        options = shared.storage_options
        config = options["config_kwargs"] | {"signature_version": UNSIGNED}
        own = type(shared)(**options | {"config_kwargs": config}, skip_instance_cache=True)
        own.s3.meta.events.register_last(SIGNING_EVENT, self._new_signer())
        return own

    def _new_signer(self) -> S3RequestSigner:
        signer = SIGNERS[self.properties[S3_SIGNER]](self.properties)
        if isinstance(signer, S3V4RestSigner):
            # PyIceberg's signer calls the catalog without the catalog's CA and client certificate.
            # As arguments of each request, they also outrank the variable REQUESTS_CA_BUNDLE.
            tls: dict[str, Any] = self.properties.get("ssl") or {}
            client = tls.get("client")
            cert = (client["cert"], client.get("key")) if client else None
            session = signer._session
            session.request = partial(session.request, verify=tls.get("cabundle"), cert=cert)  # type: ignore[method-assign]
        return signer

    def __getstate__(self) -> dict[str, Any]:
        # A pickled client would come back without its signer.
        return super().__getstate__() | {"_own_s3": None}
