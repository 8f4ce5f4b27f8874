#!/bin/sh
# Runs the cases that a release had for its clients (test/clients/sdk) twice, side by side: with that release's clients
# against today's nodes, and with today's clients against that release's nodes.
#
#     CORACLE_BIN=BUILD/coracle CORACLE_OLD_BIN=$(old_binary.sh BUILD VERSION) old_clients.sh VERSION
#
# CORACLE_OLD_CASES chooses some of the release's cases, as pytest's -k does.
set -eu

version=$1
commit=$("$(dirname "$0")/commit_of.sh" "$version")
source=$(cd "$(dirname "$0")/../../.." && pwd)
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

# The cases find their clients in the folder sdk of the tree that they are in.
mkdir "$folder/old-clients" "$folder/new-clients"
set -- docs sdk test/clients test/harness
case $version in
0.[2-6].0) ;;
# Since 0.7.0, a hook gives the cases of elections the default timeout. With the long one, split votes can take a minute.
*) set -- "$@" test/conftest.py test/pytest.ini ;;
esac
git -C "$source" archive --output="$folder/old.tar" "$commit" "$@"
tar -x -f "$folder/old.tar" -C "$folder/old-clients"
tar -x -f "$folder/old.tar" -C "$folder/new-clients" docs test
cp -R "$source/sdk" "$folder/new-clients/sdk"
# A fixture of 0.6.0 and 0.7.0 does not wait for its node. If a file's cases all skip, the node would be stopped before it
# can handle the signal.
sed -i 's/return make_cluster(1).start().nodes/return make_cluster(1).start().wait_formed()/' \
  "$folder"/*-clients/test/clients/sdk/*.py
# Before 0.10.0 a replay had no body, so a patch returned nothing once another client had written its document.
sed -i 's/create=True) is None, "7 is/create=True) == {"id": "a", "n": 1}, "7 is/' \
  "$folder/old-clients/test/clients/sdk/test_cases.py"
# Hundreds of clients start, and each would compile its sources again.
"${CORACLE_PYTHON:-python3}" -m compileall -q "$folder"/*-clients/sdk/python

# The release's cases lack the marks by which `make test-paused` skips some, so they take them from today's.
not_exempt=test_ # matches every case
if [ -n "${CORACLE_PAUSED:-}" ]; then
  unset PYTHONUNBUFFERED # as in today's sdk/conftest.py
  for name in $("${CORACLE_PYTHON:-python3}" -B "$source/test/jitter/exempt.py" "$source/test/clients" | sed -n 's/.*:://p'); do
    not_exempt="$not_exempt and not $name"
  done
fi

# run_cases TREE PROGRAM [SELECTION]
# Each file gets its own run of pytest, since the nodes of a case live until that run ends. With all files in one run,
# dozens of idle nodes would slow down the later cases.
run_cases() (
  log=$folder/$1.log
  selection="(${CORACLE_OLD_CASES:-test_}) and $not_exempt${3:+ and $3}"
  cases=$folder/$1/test/clients/sdk
  program=$2
  run_pytest() {
    CORACLE_BIN=$program "${CORACLE_PYTHON:-python3}" -B -m pytest -q -p no:cacheprovider --rootdir "$cases" \
      -k "$selection" "$@"
  }

  run_pytest --collect-only "$cases" >"$log" 2>&1 || exit 1
  files=$(sed -n 's/^\([^ :]*\.py\)::.*/\1/p' "$log" | sort -u)
  [ -n "$files" ] || exit 1
  failed=0
  for file in $files; do
    echo "$file"
    run_pytest "$cases/$file" || failed=1
  done >"$log" 2>&1
  exit $failed
)

status=0
# One case of 0.5.0 expects a corrected fault: a claim was refused at an accidental match, though another document matched.
case $version in
0.5.0) still_right='not test_a_change_stops_and_shows_both_paths' ;;
# One of 0.8.0 expects no hash of dependencies for a read with `expand`, which now has one.
0.8.0) still_right='not test_what_the_hashes_leave_out' ;;
# 0.7.0 has that case too. Another expects no conflict when the schema changes after a transaction has read its own writes.
0.7.0) still_right='not test_what_the_hashes_leave_out and not test_a_new_schema_changes_omitted_writes' ;;
*) still_right= ;;
esac
# Two more expect the read that followed such a replay.
needs_no_read='not test_a_strict_replay_succeeds_without_its_read and not test_a_replay_that_cannot_be_read_is_no_refusal'
run_cases old-clients "$CORACLE_BIN" "$needs_no_read${still_right:+ and $still_right}" &
old_clients=$!
# One case compares the whole header Prefer of an import's batches, and today's later batches have one more preference.
run_cases new-clients "$CORACLE_OLD_BIN" 'not test_the_batches_of_an_import_share_a_change_id' || status=1
wait "$old_clients" || status=1
echo "The clients of $version, with today's nodes:"
cat "$folder/old-clients.log"
echo "Today's clients, with the nodes of $version:"
cat "$folder/new-clients.log"
echo "Today's cases for older releases, with the nodes and the workers of $version:"
case $version in # most of these cases are about what a release lacks
0.2.0) chosen=released ;;
0.3.0) chosen=released_and_new ;;
0.4.0 | 0.5.0) chosen='released_and_new_workers or released_nodes_take_no_overlay' ;;
*) chosen=released_and_new_workers ;;
esac
CORACLE_OLD_TREE=$folder/old-clients CORACLE_BIN=$CORACLE_OLD_BIN "${CORACLE_PYTHON:-python3}" -B -m pytest -q \
  -p no:cacheprovider "$source/test/clients/sdk" -k "$chosen" || status=1
case $version in
0.[234].0) ;;
*)
  echo "Strict schemas, with the clients of $version:"
  export CORACLE_OLD_TREE="$folder/old-clients"
  node --test "$source/test/clients/api/strict.test.js" || status=1
  "${CORACLE_PYTHON:-python3}" -B -m pytest -q -p no:cacheprovider \
    "$source/test/cluster/data/test_strict_models.py" || status=1
  ;;
esac
exit $status
