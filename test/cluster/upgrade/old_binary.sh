#!/bin/sh
# Prints where the program of an older version is, which it builds, once, from this repository's history:
#
#     old_binary.sh BUILD [RELEASE [optimised]]
#
# RELEASE is a version of test/releases.txt, or `last`, which is the default. Any other commit can be built too.
# With `optimised` the program is compiled as a release is, for benchmarks.
#
# Everything is made in a folder of its own in BUILD. What is printed while it is built goes to stderr.
set -eu

release=${2:-last}
case $release in
last | [0-9]*.*) commit=$("$(dirname "$0")/commit_of.sh" "$release") ;;
*) commit=$release ;;
esac
mkdir -p "$1"
folder=$(cd "$1" && pwd)/old-$commit${3:+-optimised}
flags=-Og # a third of the time of -O2 -g
if [ $# = 3 ]; then flags=-O2; fi
program=$folder/build/coracle
cd "$(dirname "$0")/../../.."

# The release check builds these programs in the background, while a test may ask for one.
exec 9>"$folder.lock"
flock 9

if [ ! -x "$program" ]; then
  if ! git cat-file -e "$commit^{tree}"; then
    echo "There is no commit $commit here, whose nodes are tried together with today's: this takes a clone" >&2
    echo "of the repository with all of its history. 'git fetch --unshallow' completes a shallow one." >&2
    exit 1
  fi
  sh cmake/setup.sh old >&2
  rm -rf "$folder"
  mkdir -p "$folder/source"
  git archive --output="$folder/source.tar" "$commit"
  tar -x -f "$folder/source.tar" -C "$folder/source"
  {
    cmake -G Ninja -S "$folder/source" -B "$folder/build" -DBUILD_TESTING=OFF -DCMAKE_BUILD_TYPE=RelWithDebInfo \
      -DCMAKE_C_FLAGS_RELWITHDEBINFO=$flags
    cmake --build "$folder/build" --target coracle
  } >&2
fi
echo "$program"
