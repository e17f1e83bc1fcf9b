#!/bin/bash
# guest_image.sh DIRECTORY MIRROR CLIENT_PACKAGE
#
# Builds the virtual machine of `./dev matrix systemd`: a Debian 12 disk with systemd, rsyslog and
# the libraries that the package needs, and the kernels of Debian 11, 12 and 13. The guest's address
# is 192.0.2.2. tests/system/matrix/guest.py boots it.
set -euo pipefail

image=$1 mirror=$2 package=$3
root=$image/work/root

install_system() {
  local packages=(systemd systemd-sysv udev dbus libpam-systemd openssh-server kmod busybox-static
    iproute2 procps rsyslog fuse3 python3)
  mapfile -t -O ${#packages[@]} packages < <(dpkg-deb -f "$package" Depends | grep -oE '\blib[^ ,]+')
  DPKG_FORCE=unsafe-io unshare --mount debootstrap --variant=minbase \
    --include="$(IFS=,; echo "${packages[*]}")" bookworm "$root" "$mirror" >"$image/debootstrap.log"
}

# add_kernel SUITE: unpacks that release's kernel, and makes an initramfs that mounts the disk.
add_kernel() {
  local work=$image/work/$1 name version module
  mkdir -p "$work"/{lists/partial,initramfs/{bin,dev,root}}
  echo "deb [signed-by=$root/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >"$work/list"
  local apt=(-qq -o "Dir::Etc::SourceList=$work/list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$work/lists" -o Dir::State::Status=/dev/null -o "Dir::Cache=$work")
  apt-get "${apt[@]}" update
  name=$(apt-cache "${apt[@]}" depends linux-image-cloud-amd64 | grep -o 'linux-image-[0-9].*')
  version=${name#linux-image-}
  (cd "$work" && apt-get "${apt[@]}" download "$name" && dpkg-deb -x ./*.deb files)
  mkdir -p "$root/usr/lib/modules" "$image/kernels/$version"
  cp -L "$work/files/boot/vmlinuz-$version" "$image/kernels/$version/vmlinuz"
  mv "$(find "$work/files" -path "*/lib/modules/$version")" "$root/usr/lib/modules/"
  chroot "$root" depmod "$version"

  local init=$work/initramfs/init
  cp "$root/bin/busybox" "$work/initramfs/bin/"
  echo '#!/bin/busybox sh' >"$init"
  for module in $(chroot "$root" modprobe -S "$version" --show-depends -a virtio_pci virtio_blk ext4 |
    awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
    xz -dcf "$root$module" >"$work/initramfs/$(basename "$module" .xz)"
    echo "busybox insmod /$(basename "$module" .xz)" >>"$init"
  done
  echo 'busybox mount -t devtmpfs dev /dev && busybox mount -t ext4 /dev/vda /root' >>"$init"
  echo 'exec busybox switch_root /root /sbin/init' >>"$init"
  chmod +x "$init"
  (cd "$work/initramfs" && find . | bin/busybox cpio -o -H newc) >"$image/kernels/$version/initramfs"
}

configure_system() {
  echo guest >"$root/etc/hostname"
  printf '127.0.0.1 localhost\n192.0.2.2 guest\n' >"$root/etc/hosts"
  truncate -s 0 "$root/etc/resolv.conf" "$root/etc/apt/sources.list"
  echo '/dev/vda / ext4 defaults 0 0' >"$root/etc/fstab"
  # The network really goes down at shutdown, so that a wrong order of units loses lines.
  cat >"$root/etc/systemd/system/network.service" <<'UNIT'
[Unit]
Wants=network.target
Before=network.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'modprobe virtio_net && ip address add 192.0.2.2/24 dev eth0 && ip link set eth0 up'
ExecStop=ip link set eth0 down
[Install]
WantedBy=multi-user.target
UNIT
  chroot "$root" systemctl enable network
  # These units and the seccomp filters are slow under emulation, and the tests need none of them.
  chroot "$root" systemctl mask {apt-daily,apt-daily-upgrade,e2scrub_all,fstrim,dpkg-db-backup}.timer \
    {e2scrub_reap,user@,modprobe@,systemd-binfmt,systemd-udevd,systemd-udev-trigger}.service \
    systemd-udevd-{control,kernel}.socket getty.target
  echo ManagerEnvironment=SYSTEMD_SECCOMP=0 >>"$root/etc/systemd/system.conf"
  ssh-keygen -q -t ed25519 -N '' -C guest -f "$image/key"
  install -D -m 600 "$image/key.pub" "$root/root/.ssh/authorized_keys"
  echo "192.0.2.2 $(cut -d ' ' -f 1,2 "$root/etc/ssh/ssh_host_ed25519_key.pub")" >"$image/known_hosts"
}

rm -rf --one-file-system "$image"
mkdir -p "$root"
install_system
for suite in bullseye bookworm trixie; do
  add_kernel $suite
done
configure_system
# The file is sparse. A spool of the default size needs a disk of 10 GiB.
mke2fs -q -t ext4 -d "$root" "$image/disk.partial" 16G
mv "$image/disk.partial" "$image/disk.raw"
rm -rf --one-file-system "$image/work"
