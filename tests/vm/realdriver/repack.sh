#!/bin/sh
# repack.sh USUAL NEXT: turn Debian's packages in this folder into the parts of an image (see
# guest/parts.sh). Drivers and firmware that the guest has no device for are left out, because an
# emulated machine takes minutes to unpack and hash them.
set -eu
mkdir -p repo extra
printf '%s %s\n' usual "$1" next "$2" > kernels

# unpack NAME: the package's files are in tree/.
unpack() {
    rm -rf tree
    dpkg-deb -R "$1"_*.deb tree
    rm "$1"_*.deb
    version=$(sed -n 's/^Version: //p' tree/DEBIAN/control)
}

# pack FOLDER [SUFFIX OF THE VERSION]
pack() {
    sed -i "s/^Version: .*/Version: $version${2:-}/" tree/DEBIAN/control
    (cd tree && find . -path ./DEBIAN -prune -o -type f -printf '%P\0' | xargs -0 md5sum > DEBIAN/md5sums)
    dpkg-deb --root-owner-group -Znone -b tree "$1"
}

for release in "$@"; do
    unpack "linux-image-$release"
    depmod -b tree "$release"
    for module in e100 virtio_pci virtio_blk virtio_rng virtio_console ext4 crc32c_generic vfat \
        nls_cp437 nls_ascii autofs4 bridge veth vxlan sch_ingress cls_bpf; do
        modprobe -d "$PWD/tree" -S "$release" --show-depends "$module"
    done | sed -n 's/^insmod \([^ ]*\).*/\1/p' | xargs realpath > needed
    find "$(realpath tree)" -name '*.ko' | grep -vxFf needed | xargs rm
    find tree/lib/modules -type d -empty -delete
    find tree/lib/modules -name 'modules.*' ! -name modules.order ! -name modules.builtin \
        ! -name modules.builtin.modinfo -delete
    pack repo
done

unpack firmware-intel-misc
file=$(find tree -name d102e_ucode.bin)
find "${file%/e100/*}" -mindepth 1 -maxdepth 1 ! -name e100 -exec rm -r {} +
pack extra
# The last three bytes say where the driver patches its timers in. The first such word is
# overwritten in any case, so changing it gives another file that works.
python3 - "$file" << 'END'
import pathlib, sys
path = pathlib.Path(sys.argv[1])
content = bytearray(path.read_bytes())
content[4 * content[-3]] ^= 1
path.write_bytes(content)
END
pack repo +3fixed
truncate --size=500 "$file"
pack repo +1bad
truncate --size=400 "$file"
pack repo +2bad

unpack intel-microcode
find tree -path '*/intel-ucode/*' ! -name '06-1a-*' -delete
printf '%s\n' IUCODE_TOOL_INITRAMFS=early IUCODE_TOOL_SCANCPUS=no >> tree/etc/default/intel-microcode
pack extra
# The next revision, with a checksum that iucode_tool accepts.
python3 - "$(find tree -name 06-1a-05)" << 'END'
import pathlib, struct, sys
path = pathlib.Path(sys.argv[1])
content = bytearray(path.read_bytes())
for at, step in ((4, 1), (16, -1)):
    struct.pack_into("<I", content, at, struct.unpack_from("<I", content, at)[0] + step)
path.write_bytes(content)
END
pack repo +1next

mv iucode-tool_*.deb extra
mv firmware-toynic_*.deb repo
rm -r tree needed
cd repo
dpkg-scanpackages --multiversion . > Packages
