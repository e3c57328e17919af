"""The credentials of a user, and the certificates for TLS."""

from __future__ import annotations

import base64
import ssl
from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True)
class Login:
    """All clients of one connection log in with these values. Without any, they are anonymous."""

    user: str | None = None
    password: str | None = field(default=None, repr=False)
    token: str | None = field(default=None, repr=False)
    ca_file: Path | None = None
    cert_file: Path | None = None
    #: True if a password or token may go to another machine without TLS.
    insecure: bool = False

    def __post_init__(self) -> None:
        if self.token is None:
            return
        if self.user is not None or self.password is not None:
            raise ValueError("a token names its user; give either token, or user and password")
        # The libraries for HTTP would print the token in their own error.
        if not self.token or not all("!" <= one <= "~" for one in self.token):
            raise ValueError("the token is empty, or has a space or a line end; copy it again")

    @property
    def user_and_password(self) -> tuple[str, str] | None:
        """A password alone is that of root, as on the command line."""
        if self.user is None and self.password is None:
            return None
        return "root" if self.user is None else self.user, self.password or ""

    @property
    def has_secret(self) -> bool:
        return bool(self.token or self.password)

    @property
    def key_file(self) -> Path | None:
        """The key lies beside its certificate, where `quorate cert create-client` puts it."""
        return self.cert_file and self.cert_file.with_suffix(".key")

    def headers(self) -> dict[str, str]:
        if self.token is not None:
            return {"Authorization": f"Bearer {self.token}"}
        if pair := self.user_and_password:
            return {"Authorization": f"Basic {base64.b64encode(':'.join(pair).encode()).decode()}"}
        return {}

    def tls(self) -> ssl.SSLContext:
        files = f"ca_file {self.ca_file}"
        try:
            context = ssl.create_default_context(cafile=self.ca_file)
            if self.cert_file:
                files = f"cert_file {self.cert_file} with {self.key_file}"
                context.load_cert_chain(self.cert_file, self.key_file)
        except OSError as error:
            raise ValueError(f"cannot use {files}: {error}; name a file in PEM format") from None
        return context
