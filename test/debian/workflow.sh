#!/bin/sh
# Runs the steps of GitHub's workflow, unchanged, in a fresh minimal Debian 13:
#
#     workflow.sh BUILD [WORKFLOW]
#
# A clone of the last commit takes the place of GitHub's checkout. The system is made in BUILD/debian, and stays there
# after a failure. Takes root, through sudo where one is not.
set -eu

if [ "$(id -u)" != 0 ]; then exec sudo "$0" "$@"; fi

source=$(cd "$(dirname "$0")/../.." && pwd)
workflow=${2:-$source/.github/workflows/readme.yml}
mkdir -p "$1"
folder=$(cd "$1" && pwd)/debian
# shellcheck source=test/debian/systems.sh
. "$source/test/debian/systems.sh"
sh "$source/cmake/setup.sh" tests # for PyYAML

# As in GitHub's containers, each step has a shell of its own, which ends at the first failure.
steps=$(/usr/bin/python3 - "$workflow" <<'END'
import shlex
import sys

import yaml

with open(sys.argv[1]) as file:
    (job,) = yaml.safe_load(file)["jobs"].values()
for step in job["steps"]:
    print("echo", shlex.quote(f"== {step.get('name') or step['uses']}"))
    if "run" in step:
        print("sh -ec", shlex.quote(step["run"]))
    elif step["uses"].startswith("actions/checkout@"):
        print("git -c advice.detachedHead=false -c init.defaultBranch=main clone --quiet /srv/coracle.bundle .")
    else:
        sys.exit(f"workflow.sh cannot run the action {step['uses']}")
END
)

system=$folder/trixie-workflow
copy_system trixie "$system"
git -c safe.directory="$source" -C "$source" bundle create --quiet "$system/srv/coracle.bundle" HEAD

# If this script runs under nohup, the demo must not inherit that: it would keep running.
run_in "$system" env --default-signal=HUP sh -ec "mkdir /workspace; cd /workspace; $steps" </dev/null

rm -rf "$system"
echo "== The workflow's steps have passed on Debian 13"
