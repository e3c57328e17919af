"""The texts that the console shows for values."""

import json
from decimal import Decimal


def text(value: object, is_nested: bool = False) -> str | None:
    """Returns a value as the console should show it. Arrow has a map as a list of pairs."""
    if value is None:
        return "null" if is_nested else None
    if isinstance(value, bool | int | float):
        return json.dumps(value).removesuffix(".0")
    if isinstance(value, Decimal):
        return f"{value:f}"
    if isinstance(value, dict):
        return text(list(value.items())) if value else "{}"
    if isinstance(value, tuple):
        return f"{text(value[0], True)}: {text(value[1], True)}"
    if isinstance(value, list):
        items = ", ".join(str(text(item, True)) for item in value)
        return f"{{{items}}}" if value and isinstance(value[0], tuple) else f"[{items}]"
    plain = f"0x{value.hex()}" if isinstance(value, bytes) else str(value)
    return json.dumps(plain, ensure_ascii=False) if is_nested else plain
