"""PyIceberg's access to the files of one table, with vended keys that renew themselves."""

from __future__ import annotations

import time

from pyiceberg.io import InputFile, OutputFile
from pyiceberg.io.pyarrow import PyArrowFile, PyArrowFileIO
from pyiceberg.typedef import Properties
from requests import RequestException, Session

from quorate._renewing_catalog import EXPIRY
from quorate.errors import QuorateError

# The time limit of a request for new keys.
TIMEOUT_SECONDS = 30


class RenewingFileIO(PyArrowFileIO):
    """Asks for new keys before it opens a file, once half of their time has passed."""

    def __init__(self, properties: Properties, session: Session, url: str) -> None:
        super().__init__(properties)
        self._session, self._url = session, url
        self._plan_renewal()

    def new_input(self, location: str) -> PyArrowFile:
        self._renew_if_due()
        return super().new_input(location)

    def new_output(self, location: str) -> PyArrowFile:
        self._renew_if_due()
        return super().new_output(location)

    def delete(self, location: str | InputFile | OutputFile) -> None:
        self._renew_if_due()
        super().delete(location)

    def _expiry(self) -> float:
        return int(self.properties[EXPIRY]) / 1000

    def _plan_renewal(self) -> None:
        self._due = (time.time() + self._expiry()) / 2

    def _renew_if_due(self) -> None:
        if time.time() < self._due:
            return
        try:
            answer = self._session.get(self._url, timeout=TIMEOUT_SECONDS)
            answer.raise_for_status()
            keys = answer.json()["storage-credentials"][0]["config"]
        except RequestException as error:
            # The old keys still serve a table that was renamed, or whose branch is gone.
            if time.time() >= self._expiry():
                raise QuorateError(
                    f"the credentials of this table have expired, and the catalog gives no new "
                    f"ones: {error}. Load the table again"
                ) from None
        else:
            self.properties = {**self.properties, **keys}
            self.fs_by_scheme.cache_clear()  # type: ignore[attr-defined]
        self._plan_renewal()
