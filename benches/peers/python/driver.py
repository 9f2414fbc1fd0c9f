"""The driver of the peers in Python: `driver.py PEER redis://ADDRESS` speaks the protocol of ../README.md.

A peer is a module here, named after its package, with a `Client(url, lease)` in seconds whose `lock(name, renewed)`
has `acquire()` and `release()`. Tasks are threads: both libraries block.
"""

import importlib
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from importlib.metadata import version


def say(*words):
    print(*words, flush=True)


def together(tasks, work):
    """Runs `work(task)` in as many threads, and gives back what each returned."""
    with ThreadPoolExecutor(tasks) as threads:
        return list(threads.map(work, range(tasks)))


def pairs(client, name, tasks, count):
    locks = [client.lock(f"{name}-{task}") for task in range(tasks)]
    # The time excludes starting and stopping the threads.
    began = []
    start = threading.Barrier(tasks, lambda: began.append(time.monotonic_ns()))

    def work(task):
        lock = locks[task]
        start.wait()
        # These shares add up to `count`.
        for _ in range((count + task) // tasks):
            lock.acquire()
            lock.release()
        return time.monotonic_ns()

    ended = max(together(tasks, work))
    say("pairs", ended - began[0])


def turns(client, name, tasks, hold, until):
    def work(_):
        lock = client.lock(name)
        taken = []
        while (asked := time.monotonic_ns()) < until:
            lock.acquire()
            acquired = time.monotonic_ns()
            if acquired < until and hold:
                time.sleep(hold / 1e6 * random.uniform(0.5, 1.5))
            taken.append((asked, acquired, time.monotonic_ns()))
            lock.release()
        return taken

    for taken in together(tasks, work):
        for turn in taken:
            print("turn", *turn)
    say("done")


def hold(client, name):
    lock = client.lock(name, renewed=True)
    lock.acquire()
    say("held", time.monotonic_ns())
    # Neither library tells of a loss.
    if sys.stdin.readline().strip() != "release":
        raise ValueError("a held lock knows only release")
    lock.release()
    say("released", time.monotonic_ns())


def main():
    peer, url = sys.argv[1:]
    connect = importlib.import_module(peer.replace("-", "_")).Client
    client = connect(url, 30)
    say("ready", peer, version(client.package))
    # Not `for line in sys.stdin`, which reads ahead.
    while line := sys.stdin.readline():
        try:
            match line.split():
                case ["pairs", name, tasks, count]:
                    pairs(client, name, int(tasks), int(count))
                case ["turns", name, tasks, held, until]:
                    turns(client, name, int(tasks), int(held), int(until))
                case ["hold", name, lease]:
                    hold(connect(url, int(lease) / 1000), name)
                case ["quit"]:
                    break
                case _:
                    raise ValueError(f"no command {line.strip()}")
        except Exception as failure:
            say("error", type(failure).__name__, " ".join(str(failure).split()))


main()
