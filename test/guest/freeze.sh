#!/bin/bash
# Runs in the guest, and freezes the node right after a chosen system call on its data directory:
#
#     chrt --fifo 1 freeze.sh PATTERN
#
# PATTERN matches an event of inotify with its file, such as "MOVED_TO snapshot/*". The script prints "watching" when it
# is ready. Once the node is frozen, it prints the event and the files that the node has at that moment.
#
# The guest has one processor, and the real-time priority lets this script run before the node's next step. So the moment
# does not depend on the machine's speed. The script must not wait for the disk, so it starts no program after the event.
set -eu
shopt -s nullglob
cd /var/lib/coracle/main

exec < <(inotifywait --monitor --format '%e %w%f' --event create,modify,moved_to,delete snapshot/ log/ 2>&1)

while read -r event; do
  if [ "$event" = "Watches established." ]; then echo watching; fi

  # shellcheck disable=SC2053 # a pattern
  if [[ $event = $1 ]]; then
    echo 1 >/sys/fs/cgroup/system.slice/coracle.service/cgroup.freeze
    echo "$event:" snapshot/* log/*
    exit
  fi
done
exit 1
