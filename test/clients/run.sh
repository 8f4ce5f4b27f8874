#!/bin/sh
# Runs the suites of this folder against a build: other people's clients, test suites and oracles.
#
#     run.sh BUILD [SUITE.test.js...]
#
# BUILD is a folder that CMake has built in, and `npm ci` was run here (make test-clients sees to both). With no suite
# named, all are run, and then it is checked that every status in openapi.json was seen in some test: those of
# test/cluster which provoke those that need a follower, dead nodes or full disks, are run for that too. Before that, nodes
# of an older version, which is built from the repository's history, are run together with today's, the Debian package is
# installed on minimal systems, and a cluster is used through nginx and by a page in Chromium.
set -eu

build=$(cd "$1" && pwd)
shift
cd "$(dirname "$0")"

CORACLE_BIN=$build/coracle
CORACLE_PYTHON=$(sed -n 's/^CORACLE_PYTHON:.*=//p' "$build/CMakeCache.txt")
export CORACLE_BIN CORACLE_PYTHON PYTHONDONTWRITEBYTECODE=1

if [ $# -gt 0 ]; then
  exec node --test "$@"
fi

CORACLE_OLD_BIN=$(./old_binary.sh "$build")
CORACLE_OLD_BIN=$CORACLE_OLD_BIN "$CORACLE_PYTHON" -m pytest -q -p no:cacheprovider ../cluster/old_nodes.py
./debian_package.sh "$build" "$CORACLE_OLD_BIN"
CORACLE_OLD_BIN=$(./old_binary.sh "$build" 69435ae02df2983bc9675d74591e11168df30c8a)
CORACLE_OLD_BIN=$CORACLE_OLD_BIN "$CORACLE_PYTHON" -m pytest -q -p no:cacheprovider ../cluster/old_nodes.py -k upgraded
CORACLE_OLD_BIN=$(./old_binary.sh "$build" e6aa1d3800cfe67668da38a831c79bd56bcda1b5)
CORACLE_OLD_BIN=$CORACLE_OLD_BIN "$CORACLE_PYTHON" -m pytest -q -p no:cacheprovider ../cluster/old_closed_nodes.py ../cluster/old_history.py \
  ../cluster/old_nodes.py::test_upgraded_and_back ../cluster/old_nodes.py::test_changes_by_filter_while_some_are_upgraded ../cluster/old_sale.py ../cluster/old_unique.py ../cluster/old_forget.py ../cluster/old_commands.py
release_0_2_0=5e7177867a0fa613fda4c4633909c9f52ca4cedd
CORACLE_OLD_BIN=$(./old_binary.sh "$build" $release_0_2_0)
CORACLE_OLD_BIN=$CORACLE_OLD_BIN "$CORACLE_PYTHON" -m pytest -q -p no:cacheprovider ../cluster/old_protocol_10.py ../cluster/old_claims.py \
  "../cluster/old_nodes.py::test_upgraded_and_back[forward]"
CORACLE_OLD_BIN=$CORACLE_OLD_BIN ./old_clients.sh $release_0_2_0

"$CORACLE_PYTHON" -m pytest -q -p no:cacheprovider sdk behind_nginx.py metrics.py ../cluster/in_a_browser.py \
  ../cluster/clients_under_faults.py

CORACLE_OBSERVED=$(mktemp -d)
export CORACLE_OBSERVED
trap 'rm -rf "$CORACLE_OBSERVED"' EXIT
"$CORACLE_PYTHON" -m pytest -q -p no:cacheprovider ../cluster/test_api_*.py \
  "../cluster/test_disk_full.py::test_all_are_full[SIGKILL]"
node --test ./*.test.js
node --test statuses.js
