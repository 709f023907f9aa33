# A rented server as Hetzner's installer lays Ubuntu out with UEFI: /boot and / on RAID1, and a plain
# ESP on each disk, both with the serial number by which /boot/efi is mounted. The firmware has no
# entry, and EFI/BOOT has shim and its fallback, but no GRUB. Menu and units are in Ubuntu's forms.
# shellcheck source=/dev/null
. "$HERE/mdraid.sh"
# shellcheck source=/dev/null
. "$HERE/ubuntu-forms.sh"
PACKAGES="mdadm efibootmgr shim-signed grub-efi-amd64-signed"
ESP_SERIAL=1A2B3C4D

lay_out() {
    partition 'label: gpt' 'size=256M, type=uefi' 'size=1G, type=raid' 'type=raid'
    mirror 0 root 1.2 3
    mirror 1 boot 1.2 2
    root_on /dev/md0
    mkfs.ext3 -q /dev/md1
    mkdir "$TARGET/boot"
    mount /dev/md1 "$TARGET/boot"
    for disk in "$NEW0" "$NEW1"; do mkfs.vfat -i "$ESP_SERIAL" "$disk-part1"; done
    mkdir "$TARGET/boot/efi"
    mount "$NEW0-part1" "$TARGET/boot/efi"
}

configure() {
    configure_array
    fstab /dev/md1 /boot ext3 defaults
    fstab "$NEW0-part1" /boot/efi vfat umask=0077
    # Debian's scripts have Ubuntu's forms behind switches, but for the retry with an initrd.
    sed -i -E 's/^(ubuntu_recovery|quiet_boot|quick_boot|gfxpayload_dynamic|vt_handoff)="0"$/\1="1"/' \
        "$TARGET/etc/grub.d/00_header" "$TARGET/etc/grub.d/10_linux"
    add_retry
    mkdir -p "$TARGET/etc/default/grub.d"
    # Where GRUB cannot record a failed boot, this menu otherwise waits for 30 seconds at each start.
    printf '%s\n' 'GRUB_CMDLINE_LINUX_DEFAULT="consoleblank=0"' GRUB_RECORDFAIL_TIMEOUT=1 \
        > "$TARGET/etc/default/grub.d/hoster.cfg"
    recordfail_unit > "$TARGET/usr/lib/systemd/system/grub2-common.service"
    in_target systemctl mask grub-common.service
    in_target systemctl enable grub2-common.service
}

install_loader() {
    in_target grub-install --target=x86_64-efi --efi-directory=/boot/efi --bootloader-id=debian \
        --no-nvram
    folders=$TARGET/boot/efi/EFI
    rm -rf "$folders/BOOT"
    mkdir "$folders/BOOT"
    cp "$folders/debian/shimx64.efi" "$folders/BOOT/BOOTX64.EFI"
    for program in fbx64.efi mmx64.efi; do
        cp "$TARGET/usr/lib/shim/$program.signed" "$folders/BOOT/$program"
    done
    cp "$TARGET/usr/lib/shim/BOOTX64.CSV" "$folders/debian/"
    mount "$NEW1-part1" /mnt
    cp -R "$folders" /mnt
    umount /mnt
    in_target update-grub
    grep -q '^function recordfail' "$TARGET/boot/grub/grub.cfg"
}

# Ubuntu 26.04 orders this unit, and so multi-user.target, after boot-complete.target.
recordfail_unit() {
    cat << 'UNIT'
[Unit]
Description=Forget that a boot has failed
Requires=boot-complete.target
After=boot-complete.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/bin/grub-editenv /boot/grub/grubenv unset recordfail
[Install]
WantedBy=multi-user.target
UNIT
}
