"""Lets two builds of the command contend for one lock and for slots.

Usage: contend.py OLD NEW, which are the paths of the commands.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

# Logs its start and its end. In between, it reads its exit code from the test.
JOB = 'echo "start $0 $LOCK_FENCE" >>log; read -r code; sleep 0.1; echo "end $0 $LOCK_FENCE" >>log; exit "$code"'
LOG = Path("log")


def wait_until(condition, description):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {description}"
        time.sleep(0.02)


def wait_for_waiters(command, name, count):
    def are_queued():
        shown = subprocess.run([command, "show", "--json", name], stdout=subprocess.PIPE, check=False)
        return len(json.loads(shown.stdout)["queue"]) == count

    wait_until(are_queued, f"{name} has {count} waiters")


def contend(name, options, callers):
    """Queues the callers in order, each a command and its job's exit code. Returns the indexes of the jobs that ran."""
    LOG.unlink(missing_ok=True)
    processes = []
    for index, (command, _) in enumerate(callers):
        # With this lease, a waiter cannot get the lock in time through an expiry.
        arguments = [command, "-q", "run", name, "--ttl=10m", *options, "--", "sh", "-c", JOB, str(index)]
        processes.append(subprocess.Popen(arguments, stdin=subprocess.PIPE, bufsize=0))
        wait_until(LOG.exists, "the first job starts")
        wait_for_waiters(command, name, index)
    for process, (_, code) in reversed(list(zip(processes, callers, strict=True))):
        process.stdin.write(b"%d\n" % code)
    assert [process.wait(60) for process in processes] == [code for _, code in callers]

    events = [line.split() for line in LOG.read_text().splitlines()]
    holds = [event[1:] for event in events[::2]]
    assert events == [[kind, *hold] for hold in holds for kind in ["start", "end"]], f"jobs overlap: {events}"
    tokens = [int(token) for _, token in holds]
    assert tokens == sorted(set(tokens)), f"the tokens do not increase: {tokens}"
    return [int(index) for index, _ in holds]


def check(old, new):
    assert contend("lock", [], [(old, 0), (new, 0)] * 5) == list(range(10))
    print("passed: one lock")
    for slot, first, second in [("old-first", old, new), ("new-first", new, old)]:
        # The second caller takes over after a failure, and the others find its success.
        options = ["--slot", slot, "--retention=1d"]
        assert contend("job", options, [(first, 1), (second, 0), (first, 0), (second, 0)]) == [0, 1]
        print(f"passed: the slot {slot}")


def main():
    old, new = (Path(path).resolve(strict=True) for path in sys.argv[1:])
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        socket = Path(directory, "redis.sock")
        os.environ["LEASEHOLD_URL"] = f"redis+unix://{socket}"
        options = ["--port", "0", "--unixsocket", socket, "--save", ""]
        with subprocess.Popen(["redis-server", *options], stdout=subprocess.DEVNULL) as server:
            try:
                wait_until(socket.exists, "the server listens")
                check(old, new)
            finally:
                server.terminate()


if __name__ == "__main__":
    main()
