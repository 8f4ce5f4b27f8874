"""Runs one fuzz target for some minutes of processor time: run.py PROGRAM FOLDER MINUTES JOBS

libFuzzer's own limit counts the time on the clock, so a busy machine would pass with a much smaller search. The JOBS
processes share the minutes, and the corpus in FOLDER/corpus. Findings go to FOLDER/found."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

POLL_S = 0.2
# libFuzzer counts an input's time on the clock. A schema that reaches its limit of work takes 8 s on a quiet machine.
INPUT_S_MAX = 60
OPTIONS = [f"-timeout={INPUT_S_MAX}", "-max_len=4096", "-print_final_stats=1", "-verbosity=0"]


def processor_seconds(process: subprocess.Popen[bytes]) -> float:
    """The process may have ended, but nobody may have waited for it."""
    fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    user_ticks, system_ticks = fields[11:13]
    return (int(user_ticks) + int(system_ticks)) / os.sysconf("SC_CLK_TCK")


def search(command: list[str], seconds: float, jobs: int) -> bool:
    """Returns False as soon as one process has a finding, since only that ends it early."""
    processes = [subprocess.Popen(command) for _ in range(jobs)]
    try:
        while sum(map(processor_seconds, processes)) < seconds:
            time.sleep(POLL_S)
            if any(process.poll() is not None for process in processes):
                return False

        for process in processes:
            process.send_signal(signal.SIGUSR1)  # libFuzzer finishes its input, and exits with 0
        return all(process.wait() == 0 for process in processes)
    finally:
        for process in processes:
            process.kill()
            process.wait()


def main(program: str, folder: str, minutes: str, jobs: str) -> int:
    name = Path(program).name
    corpus, found = Path(folder, "corpus", name), Path(folder, "found")
    corpus.mkdir(parents=True, exist_ok=True)
    found.mkdir(exist_ok=True)
    command = [program, *OPTIONS, f"-artifact_prefix={found}/{name}-", str(corpus)]

    print(f"{name}, {minutes} minutes of processor time", flush=True)
    if not search(command, 60 * float(minutes), int(jobs)):
        return 1

    # LeakSanitizer makes its last check at an ordinary exit, which the signal has skipped.
    return 0 if subprocess.run([*command, "-runs=0"]).returncode == 0 else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
