"""Appends a release to the frozen program, which has one module for each release."""

import hashlib
import json
import re
from pathlib import Path

PATH = Path(__file__).resolve().parents[1] / "released.rs"


def module_name(version: str) -> str:
    return "v" + re.sub(r"\W", "_", version)


def has_release(version: str) -> bool:
    return f"pub mod {module_name(version)} {{" in PATH.read_text().splitlines()


def without_name(line: str) -> str:
    """Removes the generated name of a function, which has no effect on what the line checks."""
    return re.sub(r"^((?:const )?fn )\w+", r"\1", line)


def append(version: str, features: list[str], lines: list[str]) -> str:
    """Appends a module with the lines that the program does not have yet. Returns the module's digest."""
    known = set(map(without_name, PATH.read_text().splitlines()))
    module = [f"pub mod {module_name(version)} {{", f"pub const FEATURES: &[&str] = &{json.dumps(features)};"]
    for line in lines:
        if without_name(line) not in known:
            known.add(without_name(line))
            module.append(line)
    text = "\n".join([*module, "}\n"]).encode()
    with PATH.open("ab") as file:
        file.write(text)
    return hashlib.sha1(text).hexdigest()
