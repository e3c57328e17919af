"""The clients send no secret to another machine without TLS."""

import os
import subprocess
from pathlib import Path

import pytest
import quorate

# Nothing is sent: each client checks its addresses first.
ELSEWHERE = "http://fe1.invalid:8181"
CLIENT = Path(__file__).resolve().parents[2] / "typescript/src/index.js"


@pytest.mark.parametrize("login", [{"token": "a"}, {"password": "a"}, {"token": lambda: "a"}])
def test_python_needs_insecure_for_a_secret_in_clear_text(login: dict[str, object]) -> None:
    for attempt in (
        lambda: quorate.connect(ELSEWHERE, **login),
        lambda: quorate.connect("http://127.0.0.1:1", catalog_url=ELSEWHERE, **login),
        lambda: quorate.Module(["https://fe2.invalid", ELSEWHERE], "tasks", **login),
    ):
        with pytest.raises(ValueError, match="insecure=True"):
            attempt()

    quorate.Module(ELSEWHERE, "tasks", insecure=True, **login)
    quorate.Module("http://127.0.0.1:1", "tasks", **login)


def test_typescript_needs_insecure_for_a_token_in_clear_text() -> None:
    script = f"""
        import assert from "node:assert/strict";
        import {{ connect }} from "{CLIENT.as_uri()}";
        const options = {{ urls: "{ELSEWHERE}", module: "tasks", token: "a" }};
        assert.throws(() => connect(options), /insecure: true/);
        for (const more of [{{ insecure: true }}, {{ token: "" }}, {{ urls: "http://[::1]:1" }}]) {{
          connect({{ ...options, ...more }}).close();
        }}
    """
    node = os.environ["QUORATE_NODE"]
    subprocess.run([node, "--input-type=module", "--eval", script], check=True)
