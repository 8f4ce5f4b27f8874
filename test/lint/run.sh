#!/usr/bin/env bash
# Lints the sources, tests too, that are newer than these linters: clang-format and clang-tidy for C, shellcheck for
# shell, flake8 for Python. The files that came before them are named in older_files.txt; one that is moved or split is
# renamed there.
#
#     test/lint/run.sh BUILD [quick]
#
# BUILD is a build folder with compile_commands.json. clang-tidy takes nearly all of the time. With `quick`, it skips
# each source that is unchanged since the last release, if its own header is too. Its analyzer then also explores fewer
# states of each function.
#
# Prints what is wrong and ends with 1, or says how many files it has read.
set -euo pipefail
build=$(cd "$1" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."

# Those of the given endings that are in the tree, and not in the list.
newer() {
  git ls-files --cached --others --exclude-standard -- "$@" | grep -vxFf "$here/older_files.txt" |
    while read -r file; do if [ -f "$file" ]; then echo "$file"; fi; done
}

mapfile -t c < <(newer '*.c')
mapfile -t headers < <(newer '*.h')
mapfile -t shell < <(newer '*.sh' .ci)
mapfile -t python < <(newer '*.py')
status=0

tidied=("${c[@]}")
states=225000 # the analyzer's default
if [ "${2:-}" = quick ]; then
  release=$(test/cluster/upgrade/commit_of.sh last)
  changed=$(git diff --name-only "$release" -- '*.[ch]' && git ls-files --others --exclude-standard -- '*.[ch]')
  sources=$(printf '%s\n' "$changed" | sed 's/\.h$/.c/') # a changed header stands for its source
  mapfile -t tidied < <(printf '%s\n' "${c[@]}" | grep -xF "$sources")
  states=2500 # the analyzer then takes about a quarter of clang-tidy's time
fi

# Headers are read where a source includes them; the newer ones are told by their names.
if [ ${#tidied[@]} -gt 0 ]; then
  filter=$(printf '%s|' "${headers[@]}")
  # Sources of other builds, such as the examples for the library, have no command in this one.
  for file in "${tidied[@]}"; do
    if grep -qF "/$file\"" "$build/compile_commands.json"; then echo "$file"; fi
  done | while read -r file; do
    # The analyzer does not know that cmocka's assertions do not return.
    case $file in test/*) echo "--checks=-clang-analyzer-*" ;; *) echo "--checks=" ;; esac
    echo "$file"
  done | xargs -d '\n' -n 2 -P "$(nproc)" clang-tidy --quiet -p "$build" --extra-arg=-w \
    --extra-arg={-Xclang,-analyzer-config,-Xclang,max-nodes="$states"} \
    --config-file="$here/clang_tidy.yaml" --header-filter="(${filter%|})\$" 2>/dev/null || status=1
fi
# Other versions of the formatter break some lines differently.
if command -v clang-format-14 >/dev/null; then
  clang-format-14 --dry-run --Werror "${c[@]}" "${headers[@]}" || status=1
else
  echo "lint: the formatting is not checked, since clang-format-14 is missing; CONTRIBUTING.md says where to get it"
fi
if [ ${#shell[@]} -gt 0 ]; then shellcheck "${shell[@]}" || status=1; fi
if [ ${#python[@]} -gt 0 ]; then flake8 --max-line-length=120 "${python[@]}" || status=1; fi
# The types of the Python client, and a program with mistakes that they must catch.
MYPYPATH=sdk/python mypy --strict --no-error-summary --cache-dir="$build/mypy" \
  sdk/python/coracle test/clients/sdk/typed.py || status=1
# The same for the single file, in which one source could hide a name of another.
cmake -DINPUT=sdk/python/coracle/__init__.py -DOUTPUT="$build/joined/coracle.py" -P cmake/join_sources.cmake
mypy --strict --no-error-summary --cache-dir="$build/joined/mypy" \
  "$build/joined/coracle.py" test/clients/sdk/typed.py || status=1

if [ $status = 0 ]; then
  echo "lint: nothing found (C sources: ${#c[@]}, by clang-tidy: ${#tidied[@]}, headers: ${#headers[@]}," \
    "shell: ${#shell[@]}, Python: ${#python[@]})"
fi
exit $status
