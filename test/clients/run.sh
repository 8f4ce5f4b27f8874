#!/bin/sh
# Runs JavaScript suites of this folder against a build, and shows their output:
#
#     run.sh BUILD SUITE.js...
#
# BUILD is a folder that CMake has built in, and `npm ci` was run here. `make test-clients` sees to both, and runs all
# suites that CMakeLists.txt lists.
set -eu

build=$(cd "${1:?usage: run.sh BUILD SUITE.js...}" && pwd)
shift
cd "$(dirname "$0")"

CORACLE_BIN=$build/coracle
CORACLE_PYTHON=$(sed -n 's/^CORACLE_PYTHON:.*=//p' "$build/CMakeCache.txt")
export CORACLE_BIN CORACLE_PYTHON PYTHONDONTWRITEBYTECODE=1
exec node --test "${@:?name at least one suite}"
