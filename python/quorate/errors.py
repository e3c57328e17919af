"""The errors of this package, and the codes by which the package itself decides."""

ALREADY_EXISTS = 1007
CONFLICT = 1020
NOT_FOUND = 1032
ACCESS_DENIED = 1045
SYNTAX = 1064
UNSUPPORTED = 1235
# An unknown outcome or error, a killed statement, and a time limit.
MAY_HAVE_RUN = (1105, 1317, 3024)
# The SQLSTATEs with which error 1105 is a certain failure.
CERTAIN_FAILURES = ((1105, "HY000"), (1105, "08S01"), (1105, "55000"))


class QuorateError(Exception):
    """The catalog did not start, cannot be reached, or refused a statement."""

    def __init__(self, message: str = "", code: int | None = None) -> None:
        super().__init__(message if code is None else f"ERROR {code}: {message}")
        #: The reason, for people.
        self.message = message
        #: The number in the manual's list of errors. None if the cluster has given none.
        self.code = code


class Unreachable(QuorateError):
    """No frontend has served the request, and nothing was changed."""


class OutcomeUnknown(QuorateError):
    """A statement or a module's command may have run.

    Look at a statement's effect before you repeat it. Repeat a command with the `key`.
    """

    def __init__(self, message: str = "", code: int | None = None, key: str | None = None) -> None:
        super().__init__(message, code)
        #: The idempotency key of the command. None for a statement.
        self.key = key


class GateFailed(QuorateError):
    """A branch has not passed `Branch.gate`. The message has all reasons."""
