#!/bin/bash
# Run by debian_package.sh as root of a minimal Debian:
#
#     in_debian.sh install    the package with the last release's program, and what it depends on
#     in_debian.sh use        the life of a package, with a node started by hand; prints what was measured
#     in_debian.sh systemd    installs systemd in the place of that package
#     in_debian.sh service    the same under systemd, which runs this as a service
#
# All but what installs have no network but the loopback. Ends with status 1 and a line on what is wrong.
set -eu

unit=/usr/lib/systemd/system/coracle.service

fail() {
  echo "in_debian.sh: $*" >&2
  exit 1
}

# quietly COMMAND...: what it prints is shown only if it fails.
quietly() {
  "$@" >/packages/log 2>&1 || {
    cat /packages/log
    fail "$* failed"
  }
}

# wait_for WHAT COMMAND...: until the command succeeds.
wait_for() {
  local what=$1 tries=600
  shift
  until "$@"; do
    if ((--tries == 0)); then fail "waited in vain: $what"; fi
    sleep 0.05
  done
}

# request METHOD PATH [BODY]: the answer. There is no curl.
request() {
  local body=${3:-}
  exec 3<>/dev/tcp/127.0.0.1/8001 || return
  printf '%s %s HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s' \
    "$1" "$2" "${#body}" "$body" >&3
  cat <&3
  exec 3>&-
}

is_answered() { (request GET /livez | grep -q '"ok"') 2>/dev/null; }

# expect TEXT METHOD PATH [BODY]: the answer has this text.
expect() {
  local wanted=$1 answer
  shift
  answer=$(request "$@")
  case $answer in
  *"$wanted"*) ;;
  *) fail "$* was answered without '$wanted': $answer" ;;
  esac
}

# ---- A node by hand, with what its unit has in ExecStart= and Environment=

start_node() {
  local settings begun
  settings=$(sed -n 's/^Environment=//p' $unit | sed 's:%S:/var/lib:g')
  if [ -e /etc/coracle/coracle.env ]; then settings="$settings $(grep -v '^#' /etc/coracle/coracle.env || :)"; fi
  begun=$(date +%s%3N)
  # shellcheck disable=SC2046,SC2086 # one argument per word
  env -i $settings setpriv --reuid coracle --regid coracle --clear-groups --no-new-privs \
    $(sed -n 's/^ExecStart=//p' $unit) 2>/packages/node.log &
  node=$!
  until is_answered; do
    if ! kill -0 $node 2>/dev/null; then
      cat /packages/node.log
      fail "the node has ended"
    fi
    sleep 0.02
  done
  start_ms=$(($(date +%s%3N) - begun))
}

stop_node() {
  kill $node
  wait $node || fail "the node ended with status $?"
}

check_installation() {
  [ "$(getent passwd coracle | cut -d: -f7)" = /usr/sbin/nologin ] || fail "the user coracle has a shell"
  [ "$(stat -c '%U:%G %a' /etc/coracle/secret)" = "root:coracle 640" ] || fail "others may know the secret"
  [ "$(stat -c '%U:%G %a' /var/lib/coracle)" = "coracle:coracle 750" ] || fail "/var/lib/coracle is not coracle's"
}

check_purged() {
  local left
  left=$(find / -xdev \( -path /proc -o -path /packages -o -path /var/log/journal \) -prune -o -iname '*coracle*' -print)
  [ -z "$left" ] || fail "purging left $left"
  getent passwd coracle >/dev/null || fail "purging took the user, who may have files elsewhere"
}

# Closed, the cluster lets in root, who may read the secret. Another user is told what to do.
check_tokens() {
  quietly coracle token set anyone --may nothing --yes
  expect token_needed GET /v1/collections/boats/sail
  quietly coracle status
  setpriv --reuid nobody --clear-groups coracle status 2>&1 | grep -q 'use sudo' || fail "nobody is told to use sudo"
  quietly coracle token set anyone --may manage
  expect '"name":"sail"' GET /v1/collections/boats/sail
}

use_package() {
  local secret
  check_installation
  secret=$(cat /etc/coracle/secret)

  # Data of the last release, and a configuration that somebody has edited.
  start_node
  wait_for "the last release takes a write" eval 'request PUT /v1/collections/boats/oar "{\"name\":\"oar\"}" | grep -q " 201 "'
  stop_node
  echo CORACLE_NAME=ferry >>/etc/coracle/coracle.env
  quietly dpkg -i /packages/new.deb
  [ "$(cat /etc/coracle/secret)" = "$secret" ] || fail "the upgrade has replaced the secret"
  start_node
  expect '"name":"oar"' GET /v1/collections/boats/oar
  wait_for "the new name is committed" eval 'request GET /v1/cluster | grep -q "\"name\":\"ferry\""'
  expect 201 PUT /v1/collections/boats/sail '{"name":"sail"}'
  check_tokens
  sleep 1
  echo "$(coracle --version): $(stat -c %s /usr/bin/coracle) bytes of program, $start_ms ms until it answers," \
    "$(awk '/^VmRSS/ {print $2}' /proc/$node/status) kB resident"
  quietly coracle import /packages/shop.db --node 127.0.0.1:8001 --yes # the package must have brought libsqlite3
  expect '"name":"rope"' GET /v1/collections/goods/1
  stop_node

  # Removed, it leaves what is the user's; installed again, it goes on with that.
  quietly dpkg -r coracle
  [ ! -e /usr/bin/coracle ] || fail "the program is still there"
  if [ ! -d /var/lib/coracle/main ] || [ ! -e /etc/coracle/secret ]; then fail "removing took the data or the secret"; fi
  quietly dpkg -i /packages/new.deb
  start_node
  expect '"name":"sail"' GET /v1/collections/boats/sail
  stop_node
  quietly dpkg -P coracle
  check_purged

  # Where the configuration names other hosts, their secret is waited for.
  mkdir -p /etc/coracle
  echo CORACLE_PEERS=192.0.2.1:8000,192.0.2.2:8000 >/etc/coracle/b.env
  quietly dpkg -i /packages/new.deb
  [ ! -e /etc/coracle/secret ] || fail "a secret was made where another host has one"
  quietly dpkg -P coracle
  [ -e /etc/coracle/b.env ] || fail "purging took what the package has not made"
  rm -r /etc/coracle
}

# ---- Under systemd

property() { systemctl show --value -p "$1" "$2"; }
pids() { for name in coracle coracle@b coracle@c; do property MainPID $name; done; }
is_restarted() { [ "$(property NRestarts coracle)" -ge "$1" ]; }
tells() { [ "$(property StatusText "$1")" = "$2" ]; }

# The manual's commands for a data directory elsewhere, and a start while its disk is not there.
move_data() {
  mkdir /srv/fast
  sudo() { "$@"; }
  # shellcheck disable=SC1091
  . /packages/manual.sh >/dev/null
  expect oar GET /v1/collections/boats/oar
  [ -d /srv/fast/coracle/main ] || fail "the data is not where the manual puts it"

  quietly systemctl stop coracle
  mv /srv/fast /srv/away
  ! systemctl start coracle 2>/dev/null || fail "it runs without its disk"
  mv /srv/away /srv/fast
  wait_for "it starts when its disk is there" is_answered
  expect oar GET /v1/collections/boats/oar
}

# The timer is off at first. Its service saves a private backup of a closed cluster, and deletes the oldest.
back_up() {
  local folder=/var/lib/coracle-backup year
  ! systemctl --quiet is-enabled coracle-backup.timer || fail "the timer of backups is on by default"
  quietly systemctl enable --now coracle-backup.timer
  install -d -o coracle -g coracle $folder
  for year in 2001 2002 2003 2004 2005 2006 2007; do
    echo '{"coracle_backup":1,"revision":9,"documents":1}' >$folder/coracle-${year}0101T030000Z.ndjson
  done
  chown coracle $folder/*
  quietly coracle token set anyone --may nothing --yes
  quietly systemctl start coracle-backup
  quietly coracle token set anyone --may manage
  set -- "$folder"/*
  [ "$# $1" = "7 $folder/coracle-20020101T030000Z.ndjson" ] || fail "the rotation has left $*"
  [ "$(stat -c '%U %a' $folder "$7" | xargs)" = "coracle 700 coracle 600" ] || fail "others may read the backups"
  quietly coracle restore --check "$7"
  expect '"last_backup":{' GET /v1/cluster
}

# Its settings choose another directory, a node that answers, and a command. Good runs do not count as failed attempts.
back_up_elsewhere() {
  local run
  install -d -o coracle -g coracle /srv/backups /srv/copies
  cat >/etc/coracle/backup.env <<'END'
DIRECTORY=/srv/backups
CORACLE_NODE=127.0.0.1:1,127.0.0.1:8001
CORACLE_THEN='mv "$CORACLE_BACKUP_FILE" /srv/copies/last && ! touch /var/lib/coracle/written'
END
  for run in 1 2 3 4 5 6 7; do
    systemctl start coracle-backup || fail "run $run has failed: $(journalctl -n 9 -u coracle-backup)"
  done
  quietly coracle restore --check /srv/copies/last
  rm -r /etc/coracle/backup.env /srv/backups /srv/copies
}

use_service() {
  local before pid
  quietly dpkg -i /packages/new.deb
  is_answered || fail "the service was not started, or systemctl did not wait until it answers"
  quietly systemctl enable --now coracle@b coracle@c
  wait_for "three nodes on one host are a cluster" tells coracle "leader, 3 of 3 voters up, 1 may fail"
  expect 201 PUT /v1/collections/boats/oar '{"name":"oar"}'

  back_up
  back_up_elsewhere

  before=$(pids)
  quietly systemctl reload coracle
  quietly dpkg -i /packages/new.deb
  [ "$(pids | grep -cxF "$before")" = 0 ] || fail "the upgrade has not restarted all nodes"
  wait_for "the document is there after the upgrade" eval 'request GET /v1/collections/boats/oar | grep -q oar'

  # An option that is refused is not tried again, and a node that was killed comes back.
  echo CORACLE_STORAGE=wood >>/etc/coracle/coracle.env
  ! systemctl restart coracle 2>/dev/null || fail "a bad option was taken"
  sleep 2
  [ "$(property ExecMainStatus coracle) $(property ActiveState coracle)" = "2 failed" ] || fail "it is tried again"
  sed -i '$d' /etc/coracle/coracle.env
  quietly systemctl start coracle
  pid=$(property MainPID coracle)
  kill -KILL "$pid"
  wait_for "the node is back" is_answered
  [ "$(property MainPID coracle)" != "$pid" ] || fail "nothing was killed"

  # What keeps a node from starting may last longer than systemd usually tries, which is five times in ten seconds.
  quietly systemctl stop coracle
  start_node
  ! systemctl start coracle 2>/dev/null || fail "it runs on a port and a folder that are in use"
  wait_for "it is tried for a sixth time" is_restarted 6
  stop_node
  wait_for "it starts when port and folder are free" systemctl --quiet is-active coracle

  move_data

  quietly dpkg -P coracle
  [ -d /srv/fast/coracle/main ] || fail "purging took data that lies elsewhere"
  [ -d /var/lib/coracle-backup ] || fail "purging took the backups"
  rm -r /srv/fast /etc/systemd/system/coracle.service.d /var/lib/coracle-backup
  check_purged
}

case $1 in
install)
  quietly apt-get -qq update
  quietly apt-get -qq install --no-install-recommends /packages/old.deb
  ;;
use) use_package ;;
systemd)
  quietly apt-get -qq install --no-install-recommends systemd systemd-sysv dbus
  cat >/etc/systemd/system/check.service <<END
[Unit]
After=basic.target dbus.service
[Service]
Type=oneshot
ExecStart=/bin/bash -c 'bash /packages/in_debian.sh service >/packages/result 2>&1 && touch /packages/fine; systemctl poweroff -ff'
END
  mkdir -p /etc/systemd/system/multi-user.target.wants
  ln -s ../check.service /etc/systemd/system/multi-user.target.wants/
  ;;
service) use_service ;;
esac
