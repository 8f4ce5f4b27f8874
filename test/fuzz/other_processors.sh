#!/bin/sh
# Runs fuzz_json_skip under qemu: on arm64, and on an x86-64 without AVX2.
set -eu
cd "$(dirname "$0")/../.."
program=$(mktemp)
trap 'rm -f "$program"' EXIT

run_on() {
  if ! command -v "$1-linux-gnu-gcc" || ! command -v "qemu-$1"; then
    echo "SKIPPED [1] needs $1-linux-gnu-gcc and qemu-$1"
    exit 77
  fi
  "$1-linux-gnu-gcc" -O2 -static -Wall -Wextra -Wconversion -Werror -D_GNU_SOURCE -Isrc -Isrc/data -o "$program" \
    test/fuzz/fuzz_json_skip.c test/fuzz/replay.c src/data/json/skip.c src/base/memory.c
  "qemu-$1" -cpu "$2" "$program" --random 3000 1
}

run_on aarch64 cortex-a53
run_on x86_64 qemu64
