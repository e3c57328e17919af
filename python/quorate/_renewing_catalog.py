"""A PyIceberg catalog whose tables renew their vended keys of S3, or keep their own signer."""

from __future__ import annotations

from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.io import S3_SIGNER, FileIO
from pyiceberg.typedef import EMPTY_DICT, Properties

# The settings that come with temporary keys: their end, and the path at which new ones are given.
EXPIRY = "s3.session-token-expires-at-ms"
RENEWAL = "client.refresh-credentials-endpoint"


class RenewingCatalog(RestCatalog):
    """PyIceberg itself keeps the keys that came with a table until `refresh`."""

    def _load_file_io(
        self, properties: Properties = EMPTY_DICT, location: str | None = None
    ) -> FileIO:
        io = super()._load_file_io(properties, location)
        # A class that the user has chosen stays. PyArrow or fsspec may not even be installed.
        if type(io).__module__ == "pyiceberg.io.fsspec" and io.properties.get(S3_SIGNER):
            from quorate._signed_files import SignedFileIO

            return SignedFileIO(io.properties)

        is_default = type(io).__module__ == "pyiceberg.io.pyarrow"
        if not (is_default and EXPIRY in io.properties and RENEWAL in io.properties):
            return io
        from quorate._renewing_files import RenewingFileIO

        url = f"{self.uri.rstrip('/')}/{io.properties[RENEWAL]}"
        return RenewingFileIO(io.properties, self._session, url)
