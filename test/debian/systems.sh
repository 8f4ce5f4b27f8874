# shellcheck shell=sh disable=SC2154
# Minimal Debian systems in folders, for scripts that run as root. The script sets $source to the project's folder, and
# $folder to where the systems are kept.

mkdir -p "$folder"
sh "$source/cmake/setup.sh" debian

# From where this machine has its own packages, and by the same settings.
mirror=$(apt-get indextargets --format "\$(REPO_URI)" "Origin: Debian" "Label: Debian" "Created-By: Packages" | head -n 1)
settings=$(apt-config dump | grep -E '^Acquire::(https?|Check-[A-Za-z-]+)\b.* "[^"]+";$' || :)

# For `sh -c` in a mount namespace of its own: makes the folder $0 the root, with a /proc and terminals of its own. A
# chroot would not do, since it forbids user namespaces.
# shellcheck disable=SC2016 # for that shell
change_root='
  set -e
  mount --bind "$0" "$0"
  cd "$0"
  mount -t proc proc proc
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=755 tmpfs run
  mount -t tmpfs tmpfs dev/shm
  mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
  ip link set lo up
  mkdir -p before
  pivot_root . before
  cd /
  umount -l /before
  exec "$@"'

# enter NETWORK ROOT COMMAND...: what the command starts or mounts goes when it has ended.
enter() {
  network=$1
  root=$2
  shift 2
  # shellcheck disable=SC2086 # nothing or one word
  unshare --mount --pid --fork $network sh -c "$change_root" "$root" \
    env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"
}
run_in() { enter "" "$@"; }
# The same with a network that nobody else has: a node's ports are those of every user.
run_alone_in() { enter --net "$@"; }

# boot ROOT [NETWORK]: with its own systemd, in namespaces and a control group of its own, until that powers off. NETWORK
# is the file of a network namespace to use.
boot() {
  group=$(findmnt --noheadings --output TARGET --types cgroup2 | head -n 1)/coracle-$$
  mkdir "$group"
  network="unshare --net"
  if [ $# = 2 ]; then network="nsenter --net=$2"; fi
  # shellcheck disable=SC2016,SC2086 # for the inner shell; two words
  timeout -k 5 "${boot_seconds:-300}" sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group" \
    $network unshare --cgroup --mount --pid --uts --ipc --fork sh -c "$change_root" "$1" \
    env -i container=other PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd \
    >"$folder/boot.log" 2>&1 || : # it is ended by a signal when it powers off
  find "$group" -depth -type d -exec rmdir {} \;
}

# check_service ROOT: installs systemd there, and tries ROOT/packages/new.deb as a service, from installing to purging.
check_service() {
  cp "$source/test/debian/in_debian.sh" "$1/packages/"
  # shellcheck disable=SC2016 # the page's own
  sed -n '/^```sh debian$/,/^```$/{/^```/!p}' "$source/docs/operations.md" >"$1/packages/manual.sh"
  run_in "$1" bash /packages/in_debian.sh systemd
  boot "$1"
  if [ ! -e "$1/packages/fine" ]; then
    cat "$folder/boot.log" "$1/packages/result" >&2
    exit 1
  fi
}

# Prints the id of the last commit; the arguments go to git-describe(1).
last_commit() {
  git -c safe.directory="$source" -C "$source" describe --always --abbrev=40 --exclude='*' "$@"
}

# take_package ROOT SOURCE FILE: moves the package that was built in that system's folder SOURCE to FILE. Before that it
# tries the completion for zsh and fish with that build.
take_package() {
  run_in "$1" sh -c 'apt-get -qq install --no-install-recommends zsh fish >/dev/null' &&
    run_in "$1" sh "$2/test/debian/completion.sh" "$2" &&
    mv "$1$2"/build/package/coracle_*.deb "$3"
}

# copy_system RELEASE ROOT: a minimal system, as if it had just been installed.
copy_system() {
  if [ ! -e "$folder/$1.complete" ]; then
    rm -rf "${folder:?}/$1"
    debootstrap --variant=minbase "$1" "$folder/$1" "$mirror" >"$folder/$1.log" 2>&1 || {
      tail "$folder/$1.log" >&2
      exit 1
    }
    echo "$settings" >"$folder/$1/etc/apt/apt.conf.d/90host"
    echo force-unsafe-io >"$folder/$1/etc/dpkg/dpkg.cfg.d/90unsynced" # these systems need not survive a power cut
    touch "$folder/$1.complete"
  fi
  rm -rf "$2"
  cp -a "$folder/$1" "$2"
  cp /etc/resolv.conf "$2/etc/"
  printf '127.0.0.1 localhost %s\n::1 localhost\n' "$(uname -n)" >"$2/etc/hosts"
}

# copy_system_for_users RELEASE ROOT USER...: the same with git, make and ordinary users who may use sudo. They can clone
# the last commit from /srv/coracle.bundle.
copy_system_for_users() {
  copy_system "$1" "$2"
  root=$2
  shift 2
  git -c safe.directory="$source" -C "$source" bundle create --quiet "$root/srv/coracle.bundle" HEAD
  # shellcheck disable=SC2016 # for the inner shell
  run_in "$root" sh -ec '
    apt-get -qq update
    apt-get -qq install --no-install-recommends git make sudo >/dev/null
    chmod 644 /srv/coracle.bundle
    for user; do
      useradd --create-home "$user"
      echo "$user ALL=(ALL) NOPASSWD: ALL" >"/etc/sudoers.d/$user"
    done' sh "$@"
}
