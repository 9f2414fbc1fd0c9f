"""Tests a build of the command that has the code for macOS. `.ci/platforms portable` builds it and starts the server.

Usage: REDIS_URL=URL portable.py BINARY
"""

import json
import os
import pty
import select
import signal
import subprocess
import sys
import termios
import time
import unittest

BINARY = sys.argv.pop(1)
TIMEOUT = 60
ENVIRONMENT = {
    "REDIS_URL": os.environ["REDIS_URL"],
    "LEASEHOLD_CONFIG": os.devnull,
    "LEASEHOLD_TIMEOUT": "10s",
    "LEASEHOLD_TTL": "10m",
}
LEAVE_ALTERNATE_SCREEN = b"\x1b[?1049l"


class Portable(unittest.TestCase):
    def execute(self, *arguments, code=0):
        result = subprocess.run([BINARY, *arguments], env=ENVIRONMENT, capture_output=True, text=True, timeout=TIMEOUT)
        self.assertEqual(result.returncode, code, result)
        return result

    def start(self, *arguments, **streams):
        # `env` resets the signals that a shell ignores in its background jobs.
        command = ["env", "--default-signal", "setsid", BINARY, *arguments]
        process = self.enterContext(subprocess.Popen(command, env=ENVIRONMENT, **streams))
        self.addCleanup(process.kill)
        return process

    def start_waiter(self, subcommand, name):
        process = self.start("-q", subcommand, name)
        deadline = time.monotonic() + TIMEOUT
        while not json.loads(self.execute("show", "--json", name).stdout)["waiters"]:
            self.assertLess(time.monotonic(), deadline, f"{subcommand} has not joined the queue")
            time.sleep(0.05)
        return process

    def read_until(self, descriptor, text):
        output = b""
        deadline = time.monotonic() + TIMEOUT
        while text not in output:
            self.assertLess(time.monotonic(), deadline, f"expected {text} after {output}")
            if select.select([descriptor], [], [], 1)[0]:
                output += os.read(descriptor, 4096)

    def test_a_hold_is_shown_awaited_and_released(self):
        hold = self.execute("acquire", "report").stdout.strip()
        self.assertIn("report", self.execute("list").stdout)
        waiter = self.start_waiter("wait", "report")
        watch = self.start("watch", "report", stdout=subprocess.PIPE).stdout.fileno()
        self.read_until(watch, b'"held"')
        self.execute("release", hold)
        self.assertEqual(waiter.wait(TIMEOUT), 0)
        self.read_until(watch, b'"released"')
        self.execute("show", "report", code=1)

    def test_signals_end_a_wait_by_their_default_action(self):
        for subcommand in ["wait", "acquire"]:
            for number in [signal.SIGINT, signal.SIGTERM]:
                name = f"{subcommand}-{number}"
                hold = self.execute("acquire", name).stdout.strip()
                waiter = self.start_waiter(subcommand, name)
                waiter.send_signal(number)
                self.assertEqual(waiter.wait(TIMEOUT), -number)
                self.execute("release", hold)
                self.execute("acquire", name, "--wait", "30s")

    def test_top_restores_the_terminal_after_ctrl_c_and_after_term(self):
        self.execute("acquire", "ZZZ")
        for presses_ctrl_c, code in [(True, 0), (False, 128 + signal.SIGTERM)]:
            user, terminal = pty.openpty()
            termios.tcsetwinsize(terminal, (24, 120))
            before = termios.tcgetattr(terminal)
            top = self.start("top", stdin=terminal, stdout=terminal)
            self.read_until(user, b"ZZZ")
            self.assertNotEqual(termios.tcgetattr(terminal), before)
            if presses_ctrl_c:
                os.write(user, b"\x03")
            else:
                top.terminate()
            self.read_until(user, LEAVE_ALTERNATE_SCREEN)
            self.assertEqual(top.wait(TIMEOUT), code)
            self.assertEqual(termios.tcgetattr(terminal), before)

    def test_jobs_are_refused_before_the_configuration_is_read(self):
        for arguments in [["run", "a", "true"], ["cron", "a", "0 2 * * *", "-c", "true"], ["check"]]:
            self.assertIn(f"\n  {arguments[0]} ", self.execute("help").stdout)
            refusal = self.execute("--config", "/nonexistent/leasehold.toml", *arguments, code=64)
            self.assertIn("need Linux", refusal.stderr)


if __name__ == "__main__":
    unittest.main()
