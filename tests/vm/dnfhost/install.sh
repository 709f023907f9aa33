#!/bin/sh
# install.sh: turn a root of Debian sid into a host that dnf runs. Runs chrooted; Debian's kernels
# and the toy driver are in /parts. Leaves rpms of them in /srv/rpms, and the oldest one installed.
set -eu

release() { sed -n "s/^$1 //p" /parts/kernels; }

# pack NAME VERSION TREE [LINES]: build an rpm of the files in a tree; LINES are tags and scriptlets.
pack() {
    cat >/tmp/package.spec <<SPEC
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w1.zstdio
Name: $1
Version: $2
Release: 1
Summary: $1
License: none
AutoReqProv: no
${4:-}
%description
$1
%install
cp -al $3/. %{buildroot}
%files
$(cd "$3" && find usr/lib -mindepth 2 -maxdepth 2 -printf '/%p\n')
SPEC
    rpmbuild -bb --quiet --define '_topdir /tmp/top' --define '_rpmdir /srv/rpms' /tmp/package.spec
}

# pack_kernel SERIES [DRACUT-OPTION...]: lay a kernel out as Fedora does, with an initrd by dracut.
pack_kernel() {
    name=$(release "$1") unpacked=/tmp/unpacked-$1 tree=/tmp/tree-$1
    shift
    files=$tree/usr/lib/modules/$name
    for package in /parts/linux-*-"$name"_*.deb; do dpkg-deb -x "$package" "$unpacked"; done
    mkdir -p "${files%/*}"
    mv "$(find "$unpacked" -type d -path "*/lib/modules/$name")" "$files"
    for file in vmlinuz config; do
        [ ! -f "$unpacked/boot/$file-$name" ] || mv "$unpacked/boot/$file-$name" "$files/$file"
    done
    [ "$name" != "$(release usual)" ] || install -D -m 644 -t "$files/extra" /parts/toynic.ko
    # kmod looks below /lib or /usr/lib, as it was built.
    ln -s usr/lib "$tree/lib"
    depmod -b "$tree" "$name"
    rm "$tree/lib"
    dracut --quiet --no-hostonly --no-early-microcode --zstd --kmoddir "$files" \
        --drivers 'virtio_pci virtio_blk xfs' --filesystems xfs "$@" /tmp/initramfs.img "$name"
    mv /tmp/initramfs.img "$files/"
    pack kernel-core "${name%%[-+]*}" "$tree" "Provides: installonlypkg(kernel)
%posttrans
kernel-install add $name /usr/lib/modules/$name/vmlinuz
%preun
kernel-install remove $name"
}

# pack_firmware VERSION CONTENT: each version also has a file of its own.
pack_firmware() {
    files=/tmp/firmware-$1/usr/lib/firmware/toynic
    mkdir -p "$files"
    echo "$2" | tee "$files/nic.bin" >"$files/nic-$1.bin"
    pack linux-firmware "$1" "/tmp/firmware-$1"
}

# The initrd of the newest kernel panics.
printf '#!/bin/sh\necho c >/proc/sysrq-trigger\n' >/tmp/crash.sh
chmod 755 /tmp/crash.sh
pack_kernel old
pack_kernel usual
pack_kernel next --include /tmp/crash.sh /usr/lib/dracut/hooks/pre-mount/00-crash.sh
pack_firmware 1.0 'GOOD 1.0'
pack_firmware 2.0 'BROKEN 2.0'
pack_firmware 3.0 'GOOD 3.0'

echo ">> installing the first kernel and GRUB"
# Under emulation these would take minutes for each kernel; the rpms bring their results.
mkdir -p /etc/kernel/install.d /boot/loader/entries
for plugin in 50-depmod 50-dracut 51-dracut-rescue; do
    ln -s /dev/null "/etc/kernel/install.d/$plugin.install"
done
cp -R /usr/lib/grub/i386-pc /boot/grub2/
grub-mkimage -O i386-pc -p '(,msdos1)/grub2' -o /boot/grub2/i386-pc/core.img biosdisk part_msdos xfs
grub2-editenv - create
old=$(release old)
rpm --install /srv/rpms/release/*/*.rpm /srv/rpms/*/kernel-core-"${old%%-*}"-*.rpm \
    /srv/rpms/*/linux-firmware-1.0-*.rpm
test -s "/boot/initramfs-$old.img"

chmod 600 /etc/NetworkManager/system-connections/*
systemctl enable NetworkManager.service testcni.service offline-update.service
systemctl set-default multi-user.target
# Debian's own, and what only costs time.
systemctl mask grub2-common.service grub-initrd-fallback.service apt-daily.timer \
    apt-daily-upgrade.timer dpkg-db-backup.timer fstrim.timer e2scrub_all.timer \
    e2scrub_reap.service xfs_scrub_all.timer systemd-tmpfiles-clean.timer getty@tty1.service \
    serial-getty@ttyS0.service systemd-hwdb-update.service ldconfig.service \
    systemd-firstboot.service systemd-binfmt.service modprobe@drm.service
# Nothing may take this host for one of apt and update-grub.
rm -rf /var/lib/dpkg /var/lib/apt /var/cache/apt /etc/apt /etc/dpkg /usr/bin/apt* /usr/bin/dpkg* \
    /usr/sbin/update-grub* /boot/grub /parts /install.sh /tmp/* /usr/share/doc/* /usr/share/locale/*
