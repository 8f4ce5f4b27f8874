#!/bin/sh
# Runs inside a minimal Debian, and turns it into a system that guest.py can boot:
#
#     system.sh DEPENDS
#
# DEPENDS is that field of our package. The guest has no way to a mirror, so it gets those libraries now.
set -eu

apt-get -qq update
apt-get -qq install --no-install-recommends systemd systemd-sysv kmod e2fsprogs iproute2 inotify-tools libeatmydata1
apt-get -qq satisfy --no-install-recommends "$1"

# Debian's cloud kernel has NVMe and ext4 built in. So it needs no initramfs, and its package is only unpacked.
kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ { print $2 }')
cd /tmp
apt-get -qq download "$kernel"
dpkg-deb --fsys-tarfile ./*.deb | tar -x --keep-directory-symlink -C /
depmod "${kernel#linux-image-}"
apt-get clean
rm -r ./*.deb /var/lib/apt/lists/*

echo '/dev/nvme0n1 / ext4 errors=remount-ro 0 1' >/etc/fstab
echo guest >/etc/hostname
echo '127.0.0.1 localhost guest' >/etc/hosts
: >/etc/resolv.conf

cd /etc/systemd/system
cat >address.service <<'END'
[Unit]
DefaultDependencies=no
Before=network-online.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -ec 'modprobe -a virtio_pci virtio_rng virtio_net; ip address add 192.0.2.1/24 dev eth0; ip link set eth0 up'

[Install]
WantedBy=network-online.target
END

# A connection sends a script, and gets its output. Only the test is in the guest's network, and ssh is slow there.
cat >script.socket <<'END'
[Socket]
ListenStream=0.0.0.0:7000
Accept=yes

[Install]
WantedBy=sockets.target
END
cat >script@.service <<'END'
[Service]
ExecStart=-bash -c 'bash -ec "$$(cat)"; printf "\\nstatus %%d" $$?'
StandardInput=socket
END
systemctl enable address.service script.socket

# The node needs none of these, and each boot takes half the time without them.
for timer in apt-daily apt-daily-upgrade dpkg-db-backup e2scrub_all fstrim systemd-tmpfiles-clean; do
  systemctl mask $timer.timer
done
for mount in dev-hugepages dev-mqueue sys-fs-fuse-connections sys-kernel-config sys-kernel-debug sys-kernel-tracing; do
  systemctl mask $mount.mount
done
for service in binfmt firstboot journal-catalog-update logind modules-load network-generator pstore random-seed sysctl \
  sysusers tmpfiles-setup-dev update-done update-utmp update-utmp-runlevel user-sessions; do
  systemctl mask systemd-$service.service
done
systemctl mask getty.target modprobe@.service proc-sys-fs-binfmt_misc.automount e2scrub_reap kmod-static-nodes ldconfig

mkdir -p ../system-generators
for name in cryptsetup debug getty gpt-auto hibernate-resume integritysetup rc-local run system-update sysv veritysetup; do
  ln -sf /dev/null ../system-generators/systemd-$name-generator
done
