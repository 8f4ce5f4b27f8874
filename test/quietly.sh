#!/usr/bin/env bash
# Runs a command of CMake or ctest: quietly.sh COMMAND...
#
# On a terminal, Ninja and ctest show their progress in one line. Elsewhere they print a line or two for each step, and
# this leaves out those lines. Warnings, failures with their output, and the summary stay.
set -o pipefail

if [ -t 1 ]; then exec "$@"; fi
"$@" | sed --unbuffered -E '/^\[[0-9]+\/[0-9]+\] |^ +Start +[0-9]+: |^ *[0-9]+\/[0-9]+ Test +#[0-9]+: .* Passed +[0-9.]+ sec$/d'
