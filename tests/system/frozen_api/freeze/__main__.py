"""Appends a release to the frozen program. See tests/system/compat/README.md.

python3 tests/system/frozen_api/freeze SOURCES

SOURCES is a checkout of the release.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

import program
from checks import Check, Crate
from syntax import Json

# A crate comes after those whose items it exports.
CRATES = ["leasehold-fencing", "leasehold"]
# The version of rustdoc's JSON that this program reads, which is that of Rust 1.95.
FORMAT = 57
SCRATCH = Path(__file__).resolve().parents[4] / "target" / "freeze"


def cargo(*args: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    env = os.environ | {
        "CARGO_TARGET_DIR": str(SCRATCH / "target"),
        "RUSTC_BOOTSTRAP": "1",
        "RUSTDOCFLAGS": "-Z unstable-options --output-format json --document-hidden-items --cap-lints allow",
    }
    result = subprocess.run(["cargo", *args], cwd=SCRATCH, env=env, capture_output=True, text=True)
    if check and result.returncode:
        sys.exit(result.stderr)
    return result


def create_package(sources: Path) -> list[Json]:
    """Creates a package that depends on the release with all features. Returns the metadata of its crates."""
    (SCRATCH / "src").mkdir(parents=True, exist_ok=True)
    metadata = cargo("metadata", "--format-version=1", "--no-deps", f"--manifest-path={sources}/Cargo.toml")
    packages = [package for package in json.loads(metadata.stdout)["packages"] if package["name"] in CRATES]
    dependencies = {
        dependency["name"]: f'version = "{dependency["req"]}", default-features = false'
        for package in packages
        for dependency in package["dependencies"]
        if dependency["kind"] is None
    }
    for package in packages:
        path, features = str(Path(package["manifest_path"]).parent), list(package["features"])
        dependencies[package["name"]] = f"path = {json.dumps(path)}, features = {json.dumps(features)}"
    # As in the tests. With its `parking_lot` feature, some of tokio's types are not `UnwindSafe`.
    dependencies["tokio"] += ', features = ["parking_lot"]'
    manifest = '[workspace]\n[package]\nname = "frozen"\nedition = "2024"\n[dependencies]\n'
    manifest += "".join(f"{name} = {{ {value} }}\n" for name, value in dependencies.items())
    (SCRATCH / "Cargo.toml").write_text(manifest)
    (SCRATCH / "src/lib.rs").write_text("")
    shutil.copy(sources / "Cargo.lock", SCRATCH)
    return packages


def read_checks() -> list[Check]:
    shutil.rmtree(SCRATCH / "target/doc", ignore_errors=True)
    cargo("doc", "--quiet", "--no-deps", *(f"--package={name}" for name in CRATES))
    public: dict[str, str] = {}
    checks: list[Check] = []
    for name in CRATES:
        document = json.loads((SCRATCH / f"target/doc/{name.replace('-', '_')}.json").read_text())
        if document["format_version"] != FORMAT:
            sys.exit(f"rustdoc wrote format {document['format_version']}, but this program reads {FORMAT}")
        checks += Crate(document, public).checks()
    return checks


def first_candidates(checks: list[Check]) -> list[str]:
    """Returns one line for each check, with a unique name in place of the placeholder."""
    uses: Counter[str] = Counter()
    lines = []
    for check in checks:
        name = re.sub(r"\W+", "_", check.subject.removeprefix("leasehold").lstrip("_:"))
        uses[name] += "fn NAME" in check.candidates[0]
        suffix = f"_{uses[name]}" if uses[name] > 1 else ""
        lines.append(check.candidates[0].replace("fn NAME", f"fn {name}{suffix}", 1))
    return lines


def compile_errors(lines: list[str]) -> dict[int, str]:
    """Returns an error message for the index of each line that does not compile."""
    (SCRATCH / "src/lib.rs").write_text("#![allow(warnings)] " + "\n".join(lines))
    result = cargo("check", "--quiet", "--message-format=json", check=False)
    errors = {}
    for event in map(json.loads, result.stdout.splitlines()):
        if event["reason"] == "compiler-message" and event["message"]["level"] == "error":
            for span in event["message"]["spans"]:
                if span["is_primary"] and span["file_name"] == "src/lib.rs":
                    errors[span["line_start"] - 1] = event["message"]["rendered"]
    if result.returncode and not errors:
        sys.exit(result.stdout + result.stderr)
    return errors


def settle(checks: list[Check]) -> list[str]:
    """Discards candidates until the program compiles against the release."""
    while errors := compile_errors(first_candidates(checks)):
        for index, message in errors.items():
            check = checks[index]
            if len(check.candidates) == 1 and not check.optional:
                sys.exit(f"the check of {check.subject} does not compile:\n{message}")
            del check.candidates[0]
            if not check.candidates or not check.optional:
                print(f"not pinned as Send: {check.subject.removesuffix(' is Send')}")
        checks = [check for check in checks if check.candidates]
    return first_candidates(checks)


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    packages = create_package(Path(sys.argv[1]).resolve())
    version = packages[0]["version"]
    if program.has_release(version):
        sys.exit(f"{program.PATH} already has {version}, and a release is never replaced")
    features = sorted(f"{package['name']}/{feature}" for package in packages for feature in package["features"])
    digest = program.append(version, features, settle(read_checks()))
    entry = f'("{version}", "{digest}", released::{program.module_name(version)}::FEATURES)'
    print(f"add to RELEASES in tests/system/frozen_api/mod.rs: {entry}")


if __name__ == "__main__":
    main()
