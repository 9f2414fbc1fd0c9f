"""Runs the shell commands in the manual and the READMEs.

Usage: commands.py LEASEHOLD, where LEASEHOLD is the path of the command. It needs redis-server and script.

Each `sh` or `console` block runs in an empty directory with its own server, and each job is a stub that must be
started. An example's `cargo run` command runs in the repository, also if it is part of a sentence. It gets
other build options, which `example_command` explains.
"""

import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGES = ["README.md", "docs/**/*.md", "crates/*/README.md"]

# The commands that do not run here. Any other command in a block does.
SKIPPED = [
    r"(\w+=\w+ )*cargo test ",  # .ci/run runs all tests.
    r"cargo run (--release )?-p benches ",  # These need an idle machine.
    r"hyperfine ",
    r"cargo install ",  # .ci/consumers
    r"crates/leasehold-cli/dist/build|docker build ",  # .ci/run and .ci/image
    r"leasehold run .*psql ",  # tests/libraries/run
    r"sudo ",  # These would change the machine.
    r"export REDIS_URL=",  # The test has its own server.
]

EXAMPLE = r"cargo run [^`\n]*--example [a-z_]+"
# The examples select other features than the tests, so cargo builds these dependencies again. Optimizing them would
# take about half of the time.
UNOPTIMIZED = [f"--config profile.dev.package.{name}.opt-level=0" for name in ["fred", "redis-protocol", "tokio"]]
JOB = r"(?<![\w.])\./[\w.-]+"

# Gives each subcommand the situation that the page describes, and ends those that run until they are interrupted.
PRELUDE = r"""
set -e -o pipefail
PATH=${LEASEHOLD%/*}:$PATH
hold() {
    "$LEASEHOLD" run "$1" -c 'echo $LOCK_FENCE >token; exec sleep 600' 2>/dev/null &
    until [ -s token ]; do sleep 0.05; done
}
leasehold() {
    case $1 in
    show | stop | force-release)
        hold "$2"
        "$LEASEHOLD" "${@/#TOKEN/$(<token)}"
        kill $! 2>/dev/null || true
        wait
        rm token
        ;;
    jobs | pause)
        for name in lock:backup lock:report; do "$LEASEHOLD" -q run $name --cron @yearly --polling true; done
        "$LEASEHOLD" "$@"
        ;;
    retry)
        "$LEASEHOLD" -q run "$2" --cron @yearly false 2>/dev/null || "$LEASEHOLD" "$@"
        ;;
    cron | watch) timeout 2 "$LEASEHOLD" "$@" || [ $? = 124 ] ;;
    top) { sleep 1 && echo q; } | script --quiet --return --command "$LEASEHOLD $*" /dev/null >/dev/null ;;
    *) "$LEASEHOLD" "$@" ;;
    esac
}
"""


def extract(page: Path, language: str) -> list[tuple[str, str]]:
    output = subprocess.check_output([ROOT / "tests/manual/extract", page, language, "--all"], text=True)
    return [(language, body) for body in output.split("\0")]


def blocks(page: Path) -> Iterator[list[str]]:
    """Yields the commands of each shell block, except for those that are skipped or are examples."""
    for language, body in extract(page, "sh") + extract(page, "console"):
        lines = body.splitlines()
        if language == "console":
            lines = [line[2:] for line in lines if line.startswith("$ ")]
        if lines := [line for line in lines if not re.match("|".join([*SKIPPED, EXAMPLE]), line)]:
            yield lines


def run(script: str, directory: Path, environment: dict[str, str]) -> None:
    command = ["timeout", "1200", "bash", "-c", script]
    subprocess.run(command, cwd=directory, env=os.environ | environment, stdin=subprocess.DEVNULL, check=True)


def run_block(lines: list[str], leasehold: str, directory: Path) -> None:
    script = "\n".join(lines).replace("/opt/", "./")
    for job in re.findall(JOB, script):
        (directory / job).write_text('#!/bin/sh\ntouch "$0.ran"\n')
        (directory / job).chmod(0o755)
    socket = directory / "redis.sock"
    options = ["--port", "0", "--unixsocket", str(socket), "--save", ""]
    with subprocess.Popen(["redis-server", *options], cwd=directory, stdout=subprocess.DEVNULL) as server:
        try:
            while not socket.exists() and server.poll() is None:
                time.sleep(0.01)
            run(PRELUDE + script, directory, {"LEASEHOLD": leasehold, "LEASEHOLD_URL": f"redis+unix://{socket}"})
        finally:
            server.terminate()
    # The job of `cron` is not due during the test.
    for job in re.findall(JOB, re.sub(r"leasehold cron .*", "", script)):
        if not (directory / f"{job}.ran").exists():
            sys.exit(f"the job {job} did not run")


def example_command(command: str) -> str:
    """Only `.ci/run consumers` builds the library again for an example's features. The workspace's build has them."""
    if "--features" in command:
        return re.sub(r" (-p|--features) \S+", "", command)
    # Without a package, the command has the workspace's features, and other options would only build everything again.
    return " ".join([command, *UNOPTIMIZED]) if " -p " in command else command


def main() -> None:
    leasehold = str(Path(sys.argv[1]).resolve(strict=True))
    pages = {page: page.read_text() for pattern in PAGES for page in sorted(ROOT.glob(pattern))}
    all_blocks = [(page, lines) for page in pages for lines in blocks(page)]
    examples = sorted({command for text in pages.values() for command in re.findall(EXAMPLE, text)})
    if not all_blocks or not examples:
        sys.exit("found no commands in the pages")
    for page, lines in all_blocks:
        print(f"# {page.relative_to(ROOT)}", *lines, sep="\n$ ", flush=True)
        with tempfile.TemporaryDirectory() as directory:
            run_block(lines, leasehold, Path(directory))
    for command in examples:
        print("$", command, flush=True)
        run(example_command(command), ROOT, {"CARGO_TERM_QUIET": "true"})


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as error:
        sys.exit(f"the last command or block failed with exit code {error.returncode}")
