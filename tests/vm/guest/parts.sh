#!/bin/sh
# parts.sh ARCHITECTURE SUITE NEWER OLD USUAL NEXT: make what the image of a Debian release is put
# together from, in a throw-away root of it with a compiler. The last three are patterns of the kernels
# (releases.py); the next one comes from the suite NEWER.
#   /parts/repo     a flat package repository: kernels and unattended-upgrades as Debian made them,
#                   toy firmware, and toynic for the next kernel unless that comes from sid
#   /parts/extra    packages the image installs but must not offer (the old kernel, sid's linux-base)
#   /parts/toynic.ko    unless the compiler is of another architecture
#   /parts/kernels      "old", "usual" or "next", and the release, a line
# Runs chrooted; the module's source is in /module. Lines that start with ">> " are progress.
set -eu
architecture=$1 suite=$2 newer=$3
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8

say() { echo ">> $*"; }

# The mirror is the one that this root was made from: no host is named here.
add_suites() {
    entry=$(sed -n "s/^\(deb .*\) $suite main.*/\1/p" /etc/apt/sources.list | head -n 1)
    [ -n "$entry" ] || { echo "parts.sh: no $suite line in sources.list"; exit 1; }
    printf '%s\n' "$entry $suite-backports main" "$entry $newer main" | sort -u >> /etc/apt/sources.list
    # Nothing comes from sid unless it is asked for by name and suite; backports keep themselves back.
    printf '%s\n' "Package: *" "Pin: release n=sid" "Pin-Priority: -1" > /etc/apt/preferences.d/pins
    dpkg --add-architecture "$architecture"
    apt-get update -q
}

# newest PATTERN [OTHER]: the newest cloud kernel whose release matches, and is not OTHER.
newest() {
    apt-cache pkgnames linux-image- | sed -n 's/^linux-image-//p' \
        | grep -E "^$1-cloud-$architecture\$" \
        | grep -vxF "${2:-none}" | sort -V | tail -n 1 | grep . \
        || { echo "parts.sh: no kernel matches $1" >&2; exit 1; }
}

# New kernels are split in several packages of the same release.
split_packages() {
    apt-cache show "linux-image-$1" | sed -n 's/^Depends: //p' | tr ',|' '\n\n' \
        | sed 's/^ *//; s/ .*//' | grep -F -e "-$1" | sort -u
}

fetch_kernels() {
    usual=$(newest "$2")
    old=$(newest "$1" "$usual")
    next=$(newest "$3")
    say "kernels: $old, $usual, $next"
    printf '%s %s\n' old "$old" usual "$usual" next "$next" > /parts/kernels
    (cd /parts/extra && apt-get download -q "linux-image-$old")
    # shellcheck disable=SC2046  # one word a package
    (cd /parts/repo && apt-get download -q "linux-image-$usual" "linux-image-$next/$newer" \
        $(split_packages "$next" | sed "s,\$,/$newer,"))
    # The linux-base that the next kernel needs. That of sid does not suit Debian 12: see install.sh.
    case $newer in sid) cd /parts/extra ;; *) cd /parts/repo ;; esac
    apt-get download -q "linux-base/$newer"
    cd /
}

# With what it needs and the guest has not: about 1.5 MB.
fetch_unattended_upgrades() {
    (cd /parts/repo && apt-get download -q unattended-upgrades "python3-apt:$architecture" \
        python-apt-common python3-distro-info distro-info-data lsb-release lsb-base ucf sensible-utils \
        "xz-utils:$architecture")
}

build_module() {
    say "building toynic for $usual"
    apt-get install -q -y --no-install-recommends "linux-headers-$usual"
    make -C /module "RELEASE=$usual"
    strip --strip-debug /module/toynic.ko
    cp /module/toynic.ko /parts/toynic.ko
    # The headers of sid's kernel need a compiler that Debian 12 lacks.
    [ "$newer" = sid ] || package_next_module
}

package_next_module() {
    say "building toynic for $next"
    INITRD=No apt-get install -q -y --no-install-recommends -t "$newer" "linux-headers-$next"
    make -C "/lib/modules/$next/build" M=/module clean
    make -C /module "RELEASE=$next"
    tree=/tmp/toy-modules
    mkdir -p "$tree/DEBIAN" "$tree/lib/modules/$next/updates"
    strip --strip-debug -o "$tree/lib/modules/$next/updates/toynic.ko" /module/toynic.ko
    cat > "$tree/DEBIAN/control" <<CONTROL
Package: toynic-modules-$next
Version: 1.0
Architecture: $architecture
Maintainer: trialboot tests <root@localhost>
Depends: linux-image-$next
Description: driver of the toynic network device
CONTROL
    printf '%s\n' '#!/bin/sh' "exec depmod $next" > "$tree/DEBIAN/postinst"
    chmod 755 "$tree/DEBIAN/postinst"
    dpkg-deb --root-owner-group -b "$tree" /parts/repo/
}

# toy_firmware VERSION CONTENT: as Ubuntu's linux-firmware does, it renews every initrd.
toy_firmware() {
    tree=/tmp/toy-$1
    mkdir -p "$tree/DEBIAN" "$tree/lib/firmware/toynic"
    echo "$2" > "$tree/lib/firmware/toynic/nic.bin"
    cat > "$tree/DEBIAN/control" <<CONTROL
Package: firmware-toynic
Version: $1
Architecture: all
Maintainer: trialboot tests <root@localhost>
Section: kernel
Priority: optional
Description: firmware of the toynic network device
CONTROL
    cat > "$tree/DEBIAN/postinst" <<'POSTINST'
#!/bin/sh
set -e

case "$1" in
    configure)
        update-initramfs -u -k all
        ;;
esac
POSTINST
    chmod 755 "$tree/DEBIAN/postinst"
    dpkg-deb --root-owner-group -b "$tree" /parts/repo/
}

mkdir -p /parts/repo /parts/extra
# apt fetches as another user, who may not write here: fetch as root, the root is thrown away.
echo 'APT::Sandbox::User "root";' > /etc/apt/apt.conf.d/90parts
add_suites
fetch_kernels "$4" "$5" "$6"
fetch_unattended_upgrades
[ "$architecture" != "$(dpkg --print-architecture)" ] || build_module
say "toy firmware"
toy_firmware 1.0 "GOOD 1.0"
toy_firmware 1.1 "GOOD 1.1"
toy_firmware 2.0 "BROKEN 2.0"
(cd /parts/repo && apt-ftparchive packages . > Packages && apt-ftparchive release . > /tmp/Release \
    && mv /tmp/Release Release)
