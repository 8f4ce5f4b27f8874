"""Goal: the soak's parts leave nothing out, and its record says truly what has passed.
Method: the project's real jobs; then whole soaks of small shell commands, in a clone of their own."""

import os
import re
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import pytest
import release_check
import soak_jobs
from release_check import ROOT, long_runs
from steps import list_tests

pytestmark = pytest.mark.long

BUILD = Path(os.environ["BUILD"]).resolve()

# ---- The project's jobs ----


@pytest.fixture(scope="module")
def jobs(builds):
    return soak_jobs.jobs_of(builds)


def settings(jobs, prefix, variable):
    """Returns the value that each job of that prefix gives to a variable of make."""
    values = (dict(word.split("=", 1) for word in job.words if "=" in word) for job in jobs
              if job.name.startswith(prefix))
    return [each[variable] for each in values]


def names_chosen_by(options, configuration):
    command = ["ctest", "--test-dir", BUILD, "-N", "-C", configuration, "--fixture-exclude-any", ".*"]
    listed = subprocess.check_output([*command, *shlex.split(options)], text=True)
    return re.findall(r"Test +#\d+: (\S+)", listed)


def test_each_job_has_a_name_of_one_word_that_chooses_no_other(jobs):
    for job in jobs:
        assert re.fullmatch(r"[\w.-]+", job.name)
        assert [other for other in jobs if f"{other.name}-".startswith(f"{job.name}-")] == [job]


@pytest.mark.parametrize("prefix", ["jitter-", "dist-short", "dist-long"])
def test_no_part_of_the_tests_with_processes_is_empty(jobs, prefix):
    assert all(names_chosen_by(f"-L cluster {part}", "all") for part in settings(jobs, prefix, "ARGS"))


@pytest.mark.parametrize("label, configuration, parts", [
    ("cluster", "all", soak_jobs.CLUSTER_PARTS),
    ("clients", "clients", soak_jobs.PAUSED_CLIENT_PARTS),
])
def test_each_test_is_in_one_part(label, configuration, parts):
    names = [name for part in parts.values() for name in names_chosen_by(f"-L {label} {part}", configuration)]
    assert sorted(names) == sorted(names_chosen_by(f"-L {label}", configuration))


def test_each_mutant_is_in_one_part(jobs):
    parts = [part.split() for part in settings(jobs, "mutants-", "ARGS")]
    assert all(parts)
    assert sorted(sum(parts, [])) == sorted(file.stem for file in (ROOT / "test/mutants").glob("*.txt"))


def test_each_fuzz_target_is_a_job(jobs):
    targets = [test.name for test in list_tests(BUILD, "all") if "fuzz" in test.list_of("LABELS")]
    assert sorted(f"fuzz_{name}" for name in settings(jobs, "fuzz-", "NAME")) == sorted(targets)


def test_each_benchmark_has_a_tiny_size(builds):
    usage = subprocess.check_output([*release_check.make(builds), "help-all"], cwd=ROOT, text=True)
    refusal = subprocess.run([sys.executable, ROOT / "test/bench/tiny.py", builds, "none"], capture_output=True)
    assert refusal.stderr.decode().split("are: ")[1].split() == re.search(r"  bench: (.*)", usage)[1].split()


def test_the_parts_of_a_torture_have_all_its_seeds():
    def seeds_in(spans):
        return [seed for span in spans for seed in range(int(span.split("..")[0]), int(span.split("..")[1]) + 1)]

    def values(name, variable):
        return [step.variables[variable] for step in runs[name] if variable in step.variables]

    runs = long_runs.all_runs(BUILD, 1, 7)
    assert seeds_in(step.command[-1] for step in runs["sim"]) == list(range(9_000_001, 9_006_001))
    assert seeds_in(values("undo", "CORACLE_CHANGE_SEEDS")) == list(range(1, 301))
    assert seeds_in(values("mistakes", "CORACLE_MISTAKE_SEEDS")) == list(range(7, 107))
    assert (values("year", "CORACLE_TORTURE_SEED"), values("year", "CORACLE_YEARS")) == (["7", "12"], ["5", "5"])


@pytest.mark.parametrize("name, advice", [("sim", "Choose one of: seeds-1 seeds-2"), ("locks", "It has no parts.")])
def test_an_unknown_part_is_refused(name, advice):
    command = [sys.executable, ROOT / "test/long_runs.py", BUILD, name, "--part", "other"]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 2 and advice in done.stderr


# ---- Small soaks ----

RUN = """
import sys
from pathlib import Path
import soak
from soak_jobs import Job

def job(name, *torture):
    script = '''echo $0 $1 >>ran
        if [ -e $0.waits ]; then exec sleep 600 >begun; fi
        ! [ -e $0.fails ]'''
    return Job(name, ["sh", "-c", script, name], *torture)

jobs = [job("first"), job("second-1"), job("second-2")]
if Path("with-torture").exists():
    jobs.append(job("torture-x-a", "x", "a"))
soak.ROOT, soak.FIXED_SEEDS, soak.jobs_of = Path.cwd(), Path("seeds.txt"), lambda build: jobs
sys.exit(soak.main())
"""


class Clone:
    def __init__(self, root):
        self.root = root
        os.mkfifo(root / "begun")
        self.git("init", "--quiet")
        self.first_commit = self.commit()

    def git(self, *words):
        command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *words]
        return subprocess.check_output(command, cwd=self.root, text=True).strip()

    def commit(self):
        with (self.root / "source").open("a") as file:
            file.write("more\n")
        self.git("add", "source")
        self.git("commit", "--quiet", "--no-gpg-sign", "--no-verify", "--message", "more")
        return self.git("rev-parse", "--short=12", "HEAD")

    def start(self, *words, **variables):
        """The caller's own variables stay out, since `make test-medium` may have some that the soak refuses."""
        (self.root / "ran").write_text("")
        environment = {"PATH": os.environ["PATH"], "PYTHONPATH": str(Path(__file__).parent), **variables}
        return subprocess.Popen(
            [sys.executable, "-B", "-c", RUN, "build", *words], cwd=self.root, env=environment,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def finish(self, process, status):
        """Returns the names of the jobs that have begun."""
        self.output = process.communicate()[0]
        assert process.returncode == status, self.output
        return [line.split()[0] for line in (self.root / "ran").read_text().splitlines()]

    def soak(self, *words, status=0, **variables):
        return self.finish(self.start(*words, **variables), status)

    def status(self, *words):
        """Returns the outcome and the commit of each job that has a result."""
        assert self.soak("--status", *words) == []
        rows = re.findall(r"^(passed|FAILED) +(\S+) +(\S+)", self.output, re.MULTILINE)
        return {job: (outcome, commit) for outcome, job, commit in rows}


@pytest.fixture
def clone(tmp_path):
    return Clone(tmp_path.resolve())


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_soak_names_what_has_not_passed_and_continues_there(clone, number):
    (clone.root / "second-1.waits").touch()
    process = clone.start()
    with (clone.root / "begun").open() as begun:
        process.send_signal(number)
        assert begun.read() == ""  # so the job has ended
    assert clone.finish(process, 128 + number) == ["first", "second-1"]
    assert re.search(r"== 1 of 3 jobs have passed.*\nNot run to the end: second-1 second-2\n$", clone.output)

    (clone.root / "second-1.waits").unlink()
    assert clone.soak() == ["second-1", "second-2", "first"]
    assert re.search(r"== 3 of 3 jobs have passed.*\n$", clone.output)


@pytest.mark.parametrize("names, status", [((), 0), (("first",), 1)])
def test_a_job_that_the_hours_cut_off_has_not_passed(clone, names, status):
    (clone.root / "first.waits").touch()
    clone.soak(*names, "--hours", "0.0001", status=status)
    assert clone.output.endswith("Not run to the end: first second-1 second-2\n")
    assert clone.status() == {}


def test_a_name_chooses_a_job_or_its_parts(clone):
    (clone.root / "with-torture").touch()
    assert clone.soak("second-2") == ["second-2"]
    assert clone.soak("second") == ["second-1", "second-2"]
    assert clone.soak("torture-x") == ["torture-x-a"]
    assert clone.soak("sec", status=1) == [] and "There is no job sec." in clone.output


def test_a_failure_cancels_a_pass_and_keeps_its_seed(clone):
    (clone.root / "with-torture").touch()
    clone.soak("torture-x")
    (clone.root / "torture-x-a.fails").touch()
    assert clone.soak(status=1) == ["first", "second-1", "second-2", "torture-x-a"]
    assert clone.output.endswith("Failed: torture-x-a\n")

    seed = int((clone.root / "ran").read_text().split("SEED=")[1])
    assert release_check.fixed_runs(clone.root / "seeds.txt") == [("x", seed, 1, "a")]
    assert clone.status()["torture-x-a"][0] == "FAILED" and f"seed {seed}" in clone.output
    assert clone.soak(status=1)[0] == "torture-x-a"


def test_the_record_has_the_commits_and_joins_with_others(clone):
    clone.soak("first", "--record", "here.txt")
    later = clone.commit()
    (clone.root / "source").write_text("changed")
    clone.soak("second-1", "--record", "there.txt")
    (clone.root / "both.txt").write_text("".join((clone.root / name).read_text() for name in ("there.txt", "here.txt")))

    second = {"second-1": ("passed", f"{later}-dirty")}
    assert clone.status("--record", "both.txt") == {"first": ("passed", clone.first_commit), **second}
    assert clone.status("--record", "both.txt", "--since", later) == second
    assert "not run  first\n" in clone.output


def test_what_would_make_the_record_untrue_is_refused(clone):
    (clone.root / "damaged.txt").write_text("\nfirst passed\n")
    for words, variables, message in [
        (["--record", "damaged.txt"], {}, "damaged.txt:2: this line is no result"),
        (["--since", "nothing"], {}, "SINCE=nothing is no commit"),
        ([], {"SCALE": "0.1", "KILLS": "1", "CORACLE_UNDO_SEEDS": "1..2"}, "Unset CORACLE_UNDO_SEEDS, KILLS, SCALE"),
    ]:
        assert clone.soak(*words, status=1, **variables) == [] and message in clone.output
