# A menu in the forms of Ubuntu 22.04 and 24.04, whose GRUB is not Debian's, on one root file system.
# With GRUB_FORCE_PARTUUID exported in a file of /etc/default/grub.d it is that of the cloud images:
# GRUB starts a kernel without its initrd; if that panics, the next start has it. Debian's cloud
# kernels can do without an initrd if their disk is an NVMe one.
# With GRUB_ZFS_DATASET exported it has the forms of Ubuntu's ZFS layout: two entries of one name, which
# holds a dataset, quoted files, and a submenu that a function fills from its arguments.
lay_out() {
    printf '%s\n' 'label: dos' 'type=83, bootable' | sfdisk -q "$NEW0"
    udevadm settle
    mkfs.ext4 -q -O ^orphan_file "$NEW0-part1"
    mount "$NEW0-part1" "$TARGET"
}

configure() {
    fstab "$NEW0-part1" / ext4 errors=remount-ro
    add_retry
    divert 10_linux
    menu_script > "$TARGET/etc/grub.d/10_linux"
    chmod 755 "$TARGET/etc/grub.d/10_linux"
}

# divert SCRIPT: moves a script of GRUB's to /usr/local/share.
divert() {
    in_target dpkg-divert --quiet --local --rename --add --divert "/usr/local/share/$1" "/etc/grub.d/$1"
}

# The menu's second try, with an initrd, and the unit that belongs to it.
add_retry() {
    divert 00_header
    # After the environment block was read, and before its one-shot is; once.
    sed '0,/^if .*GRUB_BUTTON_CMOS_ADDRESS/ {
        /^if .*GRUB_BUTTON_CMOS_ADDRESS/i cat /usr/local/share/retry.cfg
    }' "$TARGET/usr/local/share/00_header" > "$TARGET/etc/grub.d/00_header"
    [ "$(grep -c retry.cfg "$TARGET/etc/grub.d/00_header")" = 1 ]
    retry > "$TARGET/usr/local/share/retry.cfg"
    chmod 755 "$TARGET/etc/grub.d/00_header"
    unit > "$TARGET/etc/systemd/system/grub-initrd-fallback.service"
    in_target systemctl enable grub-initrd-fallback.service
}

install_loader() {
    grub_bios "$NEW0"
    in_target update-grub
    # For a start without the boot loader: a variable of GRUB would be a word for init.
    . "$TARGET/etc/default/grub"
    mkdir -p "$TARGET/etc/kernel"
    echo "root=UUID=$(uuid "$NEW0-part1") ro $GRUB_CMDLINE_LINUX" > "$TARGET/etc/kernel/cmdline"
}

# Forgets that a start has failed, as soon as one has not.
unit() {
    cat << 'UNIT'
[Unit]
Description=Forget that a boot without an initrd has failed
After=local-fs.target
[Service]
Type=oneshot
ExecStart=/usr/bin/grub-editenv /boot/grub/grubenv unset initrdfail
ExecStart=/usr/bin/grub-editenv /boot/grub/grubenv unset prev_entry
[Install]
WantedBy=multi-user.target rescue.target emergency.target
UNIT
}

# initrdfail: 1 after a start that has not come up, 2 while a one-shot is repeated.
retry() {
    cat << 'CFG'
if [ "${initrdfail}" = 2 ]; then
  set initrdfail=
elif [ "${initrdfail}" = 1 ]; then
  set next_entry="${prev_entry}"
  set prev_entry=
  save_env prev_entry
  if [ "${next_entry}" ]; then
    set initrdfail=2
  fi
fi
function initrdfail {
  if [ -n "${have_grubenv}" ]; then if [ -n "${partuuid}" ]; then
    if [ -z "${initrdfail}" ]; then
      set initrdfail=1
      if [ -n "${boot_once}" ]; then
        set prev_entry="${default}"
        save_env prev_entry
      fi
    fi
    save_env initrdfail
  fi; fi
}
CFG
}

menu_script() {
    cat << 'SCRIPT'
#!/bin/sh
set -e
. "$pkgdatadir/grub-mkconfig_lib"
access="$(prepare_grub_to_access_device "$GRUB_DEVICE" | grub_add_tab)"

cat << 'END'
function recordfail {
  set recordfail=1
  if [ -n "${have_grubenv}" ]; then if [ -z "${boot_once}" ]; then save_env recordfail; fi; fi
}
function gfxmode {
	set gfxpayload="${1}"
	if [ "${1}" = "keep" ]; then
		set vt_handoff=vt.handoff=7
	else
		set vt_handoff=
	fi
}
if [ "${recordfail}" != 1 ]; then
  if [ -e ${prefix}/gfxblacklist.txt ]; then
    set linux_gfx_mode=text
  else
    set linux_gfx_mode=keep
  fi
else
  set linux_gfx_mode=text
fi
export linux_gfx_mode
END
[ -z "$GRUB_FORCE_PARTUUID" ] || echo "set partuuid=$GRUB_FORCE_PARTUUID"

# dataset_entry TITLE RELEASE
dataset_entry() {
    cat << END
menuentry '$1' --class ubuntu --class gnu-linux --class gnu --class os \${menuentry_id_option} 'gnulinux-$GRUB_ZFS_DATASET-$2' {
	recordfail
	load_video
	gfxmode \${linux_gfx_mode}
	insmod gzio
	if [ "\${grub_platform}" = xen ]; then insmod xzio; insmod lzopio; fi
$access
	linux	"/boot/vmlinuz-$2" root=UUID=$GRUB_DEVICE_UUID ro $GRUB_CMDLINE_LINUX $GRUB_CMDLINE_LINUX_DEFAULT \${vt_handoff}
	initrd	"/boot/initrd.img-$2"
}
END
}

zfs_menu() {
    cat << END
function zsyshistorymenu {
	set root_dataset="\${1}"
	set boot_device="\${2}"
	set initrd="\${3}"
	set kernel="\${4}"
	set kversion="\${5}"
	menuentry 'Revert system only' --class ubuntu \${menuentry_id_option} 'gnulinux-\${root_dataset}-\${kversion}' {
		recordfail
		gfxmode \${linux_gfx_mode}
		if [ \${boot_device} = /dev/nvme0n1p1 ]; then
$access
		fi
		linux	"\${kernel}" root=ZFS="\${root_dataset}" ro \${vt_handoff}
		initrd	"\${initrd}"
	}
}
END
    dataset_entry Ubuntu "$(echo "$releases" | head -n 1)"
    echo "submenu 'Advanced options for Ubuntu' \${menuentry_id_option} 'gnulinux-advanced-$GRUB_ZFS_DATASET' {"
    for release in $releases; do
        dataset_entry "Ubuntu, with Linux $release" "$release"
    done
    echo '}'
    saved="$GRUB_ZFS_DATASET@autozsys_1"
    echo "submenu 'History for Ubuntu' \${menuentry_id_option} 'gnulinux-history-$GRUB_ZFS_DATASET' {"
    for release in $releases; do
        cat << END
	submenu 'Revert to $release' \${menuentry_id_option} 'gnulinux-history-$saved-$release' {
		zsyshistorymenu '$saved' /dev/nvme0n1p1 /boot/initrd.img-$release /boot/vmlinuz-$release $release
	}
END
    done
    echo '}'
}

# start RELEASE ROOT WORDS
start() {
    printf '\tlinux\t/boot/vmlinuz-%s root=%s ro %s $vt_handoff%s\n' \
        "$1" "$2" "$GRUB_CMDLINE_LINUX $GRUB_CMDLINE_LINUX_DEFAULT" "$3"
}

# entry TITLE ID RELEASE
entry() {
    cat << END
menuentry '$1' --class ubuntu --class gnu-linux --class gnu --class os \$menuentry_id_option '$2-$GRUB_DEVICE_UUID' {
	recordfail
	load_video
	gfxmode \$linux_gfx_mode
	insmod gzio
$access
END
    if [ "$GRUB_FORCE_PARTUUID" ]; then
        printf '\tif [ "${initrdfail}" = 1 ]; then\n'
        start "$3" "PARTUUID=$GRUB_FORCE_PARTUUID" ""
        printf '\tinitrd\t/boot/initrd.img-%s\n\telse\n' "$3"
        start "$3" "PARTUUID=$GRUB_FORCE_PARTUUID" " panic=-1"
        printf '\tfi\n\tinitrdfail\n}\n'
    else
        start "$3" "UUID=$GRUB_DEVICE_UUID" ""
        printf '\tinitrd\t/boot/initrd.img-%s\n}\n' "$3"
    fi
}

releases="$(ls /boot/vmlinuz-* | sed 's,/boot/vmlinuz-,,' | sort -V -r)"
if [ "$GRUB_ZFS_DATASET" ]; then
    zfs_menu
    exit
fi
entry Ubuntu gnulinux-simple "$(echo "$releases" | head -n 1)"
echo "submenu 'Advanced options for Ubuntu' \$menuentry_id_option 'gnulinux-advanced-$GRUB_DEVICE_UUID' {"
for release in $releases; do
    entry "Ubuntu, with Linux $release" "gnulinux-$release-advanced" "$release"
done
echo '}'
SCRIPT
}
