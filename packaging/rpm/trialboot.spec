# The package for rpm systems. packaging/build-rpm passes in the version and the files of the
# checkout. It also builds with Debian's rpmbuild, which lacks the systemd macros, so their
# expansions are written out. One file fits every distribution, wherever it was built: the modules
# are in a private folder, which set-up-python connects to the host's Python.

%{!?trialboot_version:%{error:build it with packaging/build-rpm}}
%{!?_unitdir:%global _unitdir /usr/lib/systemd/system}
%{!?_tmpfilesdir:%global _tmpfilesdir /usr/lib/tmpfiles.d}
# No step of the build host's distribution may tie the files to it, such as compiling bytecode.
%global __os_install_post %{nil}
%global _docdir_fmt %%{NAME}
# The folder for our programs that package managers and initrds call, the same on all distributions.
%global ours /usr/lib/trialboot
%global interpreter %{ours}/python/bin/python3
# The units that an installation starts at once, and all units that a boot starts.
%global started trialbootd.service trialboot-metrics.socket trialboot-before-reboot.service trialboot-ask.service trialboot-take.service trialboot-kexec.service
%global services %{started} trialboot-boot-check.service trialboot-load-test.service trialboot-late-start.timer trialboot-standstill.service trialboot-drill.service trialboot-mark.service trialboot-uncover.service
%global old_answer /etc/trialboot/trialboot.d/10-upgrade.toml
%global stopped_for_downgrade /run/trialboot/stopped-for-downgrade

Name:           trialboot
Version:        %{trialboot_version}
Release:        1
Summary:        Makes every changed boot of a cluster node a trial that rolls back by itself
License:        Apache-2.0
Source0:        trialboot-%{version}.tar
BuildArch:      noarch
BuildRequires:  pandoc
BuildRequires:  python3
AutoReqProv:    no
Requires:       dbus
Requires:       kmod-libs
Requires:       libzstd
Recommends:     libbpf
Requires:       findutils
Requires:       python3
# RHEL 9 and Amazon Linux 2023 have these libraries only for Python 3.9, if at all. RHEL 10 has two
# of them only in EPEL.
Requires:       (trialboot-libs or (python3 >= 3.10 and python3-dbus >= 1.2.18 and python3-prometheus_client >= 0.9 and python3-psutil >= 5.9 and python3-pyroute2 >= 0.6.4 and python3-pyyaml >= 5.4.1 and python3-systemd >= 234))
Requires:       systemd >= 249
# Without it dnf5 calls no hook.
Requires:       (libdnf5-plugin-actions if libdnf5)
# An older actions plugin may not know a word of our file, and every run of dnf5 would fail.
Conflicts:      libdnf5-plugin-actions < 5.2.10

%description
A new kernel, firmware, initrd or command line may cost a cluster node its
network. trialboot keeps what last booted well as the boot loader's default,
boots the changed set once, and compares the node's network with that of its
last good boot. A node whose network fails its checks is cordoned, reboots into
the known-good and tells the others not to follow. A boot that panics or hangs
comes back without any program running.

After installation it only observes and reports, until the operator arms it.

%prep
%setup -q
# The rpm package, the Python distribution and the program must have the same version.
grep -qxF 'version = "%{version}"' pyproject.toml
grep -qxF '__version__ = "%{version}"' agent/trialboot/__init__.py

%build
for page in docs/man/*.[1-8].md; do
    packaging/man-page "$page" "${page%.md}"
    gzip -9n "${page%.md}"
done
sed -i 's,/usr/bin/python3,%{interpreter},' systemd/*.service packaging/examples/checks.d/*
mkdir manual
cp -pR $(cat debian/trialboot.docs) README.md \
    systemd/trialboot-operator-checks.service.d.example packaging/examples manual/
cp -pR packaging/ansible manual/examples/
packaging/relink-manual manual

%install
put() {
    mode=$1 folder=%{buildroot}$2
    shift 2
    mkdir -p "$folder"
    install -p -m "$mode" "$@" "$folder/"
}
launcher() {
    mkdir -p "%{buildroot}${1%/*}"
    printf '%%s\n' '#!%{interpreter} -I' 'import sys' '' "from trialboot.$2 import main" '' \
        'sys.exit(main())' >"%{buildroot}$1"
    chmod 755 "%{buildroot}$1"
}

mkdir -p %{buildroot}%{ours}/modules
cp -R agent/trialboot %{buildroot}%{ours}/modules/
put 755 %{ours} packaging/rpm/set-up-python
launcher %{_bindir}/trialboot cli
launcher %{_sbindir}/trialbootd daemon
put 644 %{_unitdir} systemd/*.service systemd/*.socket systemd/*.timer
put 644 %{_unitdir}/trialboot-.service.d systemd/trialboot-.service.d/*.conf
# The presets of Fedora and RHEL end with «disable *». An operator's own preset still comes first.
mkdir -p %{buildroot}%{_unitdir}-preset
printf 'enable %%s\n' %{services} >%{buildroot}%{_unitdir}-preset/85-trialboot.preset
put 644 %{_tmpfilesdir} systemd/tmpfiles.d/trialboot.conf
cat >>%{buildroot}%{_tmpfilesdir}/trialboot.conf <<END
# The daemon copies its login message to this file: under SELinux sshd may not read /run/trialboot.
f /run/motd.d/trialboot 0644 root root -
END
put 644 /usr/share/dbus-1/system.d packaging/node/dbus/org.trialboot1.conf
put 644 /usr/share/bash-completion/completions packaging/node/completion/bash/trialboot
put 644 /usr/share/fish/vendor_completions.d packaging/node/completion/fish/trialboot.fish
put 644 /usr/share/zsh/site-functions packaging/node/completion/zsh/_trialboot
put 644 %{_sysconfdir}/trialboot packaging/node/trialboot.toml
mkdir -p %{buildroot}%{_sysconfdir}/trialboot/checks.d/required.d \
    %{buildroot}%{_sysconfdir}/trialboot/checks.d/wanted.d \
    %{buildroot}%{_sysconfdir}/trialboot/notify.d
for section in 1 5 8; do
    put 644 "%{_mandir}/man$section" docs/man/*."$section".gz
done

put 755 %{ours} packaging/node/boot/* packaging/node/dpkg/package-hook packaging/node/dpkg/package-notice packaging/node/dnf/dnf5-hook
cp -R packaging/node/initramfs %{buildroot}%{ours}/
put 755 %{ours}/watchdog packaging/node/watchdog/trialboot-watchdog
put 755 /usr/lib/dracut/modules.d/90trialboot-watchdog packaging/node/watchdog/90trialboot-watchdog/*.sh
put 755 %{_sysconfdir}/grub.d packaging/node/grub/09_trialboot
put 644 %{_sysconfdir}/default/grub.d packaging/node/grub/trialboot.cfg
put 644 %{ours}/dnf packaging/node/dnf/trialboot.py
put 644 %{_sysconfdir}/dnf/libdnf5-plugins/actions.d packaging/node/dnf/trialboot.actions
put 755 /usr/lib/systemd/system-generators packaging/node/generators/trialboot-k3s
put 755 /usr/lib/systemd/system-shutdown packaging/node/kexec/trialboot-kexec
put 755 /usr/lib/kernel/install.d packaging/node/kernel-install/*.install

%files
%license LICENSE
%doc manual/*
%{_bindir}/trialboot
%{_sbindir}/trialbootd
%{_unitdir}/*
%{_unitdir}-preset/85-trialboot.preset
%{_tmpfilesdir}/trialboot.conf
%{_mandir}/man?/trialboot*
%{ours}
/usr/lib/dracut/modules.d/90trialboot-watchdog
/usr/lib/kernel/install.d/21-trialboot-default.install
/usr/lib/kernel/install.d/99-zz-trialboot.install
/usr/lib/systemd/system-generators/trialboot-k3s
/usr/lib/systemd/system-shutdown/trialboot-kexec
/usr/share/bash-completion/completions/trialboot
/usr/share/dbus-1/system.d/org.trialboot1.conf
/usr/share/fish/vendor_completions.d/trialboot.fish
/usr/share/zsh/site-functions/_trialboot
%dir %{_sysconfdir}/trialboot
%dir %{_sysconfdir}/trialboot/checks.d
%dir %{_sysconfdir}/trialboot/checks.d/required.d
%dir %{_sysconfdir}/trialboot/checks.d/wanted.d
%dir %{_sysconfdir}/trialboot/notify.d
%config(noreplace) %{_sysconfdir}/trialboot/trialboot.toml
%config(noreplace) %{_sysconfdir}/dnf/libdnf5-plugins/actions.d/trialboot.actions
%config(noreplace) %{_sysconfdir}/grub.d/09_trialboot
%config(noreplace) %{_sysconfdir}/default/grub.d/trialboot.cfg

# These stay after removal and must be deleted by hand: /var/lib/trialboot, /boot/trialboot (with
# systemd-boot: the folder trialboot on the partition that it reads) and /usr/lib/trialboot/kept.
# The boot sets there are the host's only copies of what last worked.

# Remove the files of «trialboot install» before ours are unpacked: its units would override ours.
%pre
if [ -x %{ours}/remove-local-files ]; then
    echo "trialboot: this package takes the place of what 'trialboot install' wrote."
    %{ours}/remove-local-files || :
fi
exit 0

%post
# Two builds of one version have the same timestamps, so old bytecode would count as current.
find %{ours}/modules -name __pycache__ -prune -exec rm -rf {} + || :
%{ours}/set-up-python || :
%{ours}/selinux-labels add || :
# The removal of a release up to 0.11.0 has moved this setting aside.
if [ -e /var/lib/trialboot/10-upgrade.toml ] && [ ! -e %{old_answer} ]; then
    mkdir -p /etc/trialboot/trialboot.d && mv /var/lib/trialboot/10-upgrade.toml %{old_answer}
fi
systemd-tmpfiles --create trialboot.conf >/dev/null 2>&1 || :
# The drop-ins that 0.9.0 wrote for dnf-automatic start the upgrade after a signal.
if [ -e /etc/systemd/system/dnf-automatic.service.d/50-trialboot-take-turns.conf ]; then
    timeout 60 %{interpreter} -I -B -m trialboot.workers.renew_drop_in ||
        echo "trialboot: run 'trialboot doctor --set upgrades' again" >&2
fi
if [ "$1" -eq 1 ]; then
    systemctl --no-reload preset %{services} >/dev/null 2>&1 || :
fi
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload >/dev/null 2>&1 || :
fi
if [ "$1" -eq 1 ] && [ -d /run/systemd/system ]; then
    for unit in %{started}; do
        ! systemctl --quiet is-enabled "$unit" 2>/dev/null || systemctl start --no-block "$unit" || :
    done
    # Wait for the daemon, but not for ever for the kubelet or k3s, after which it is ordered.
    ! systemctl --quiet is-enabled trialbootd.service 2>/dev/null ||
        timeout 20 systemctl start trialbootd.service ||
        systemctl start --no-block --job-mode=ignore-dependencies trialbootd.service || :
fi
# A drop-in survives a removal, and may arm this host again.
if [ "$1" -eq 1 ]; then
    armed=$(grep -lE "^[[:space:]]*mode[[:space:]]*=[[:space:]]*[\"']armed" \
        /etc/trialboot/trialboot.toml /etc/trialboot/trialboot.d/*.toml 2>/dev/null | tail -n 1) || :
    if [ -n "$armed" ]; then
        echo "trialboot is armed, by $armed; to only observe: trialboot disarm"
    else
        echo "trialboot only observes; next: trialboot arm"
    fi
fi
exit 0

# An older release may not be able to read the record, so the boot loader must be safe without it.
# Only this trigger runs before the older files replace ours. It also runs when this package is
# installed over an older one. The daemon would set its one-shot again: %%postun starts it.
%triggerprein -- trialboot < %{version}
[ -e /var/lib/trialboot/decision.json ] || exit 0
[ "$(%{_bindir}/trialboot --version 2>/dev/null)" = 'trialboot %{version}' ] || exit 0
if [ -d /run/systemd/system ]; then
    ! systemctl --quiet is-active trialbootd.service || touch %{stopped_for_downgrade}
    systemctl stop trialbootd.service trialboot-pin.service >/dev/null 2>&1 || :
fi
if ! timeout 600 %{interpreter} -I -B -m trialboot.workers.downgrade; then
    echo "trialboot: WARNING: our one-shot may still be set. If an update waits for its trial," >&2
    echo "trialboot: the next reboot may start it without a rollback. Upgrade again, and run" >&2
    echo "trialboot: 'trialboot hold' before you downgrade." >&2
fi
exit 0

# An upgrade applies no presets, and earlier releases had none: if the daemon is enabled, enable the
# other units too. They start at the next boot.
%triggerpostun -- trialboot < 0.4.0
! systemctl --quiet is-enabled trialbootd.service 2>/dev/null ||
    systemctl --no-reload --preset-mode=enable-only preset %{services} >/dev/null 2>&1 || :
exit 0

# Python or dnf4 may have moved to another folder.
%triggerin -- python3, python3-dnf, trialboot-libs
%{ours}/set-up-python || :
exit 0

%triggerpostun -- trialboot-libs
[ ! -x %{ours}/set-up-python ] || %{ours}/set-up-python || :
exit 0

# Earlier releases owned the path of the link to the dnf4 plugin, so their removal deletes it.
%posttrans
%{ours}/set-up-python || :
exit 0

# Stop the daemon first, so that nothing arms the boot loader again, then give the boot loader back
# to the host. This is idempotent. A failure is only reported, unless a worker refuses the removal
# because the host would boot what has failed. Our hooks for dnf have asked already, since rpm would
# go on to remove the packages that only trialboot needs.
%preun
[ "$1" -eq 0 ] || exit 0
refused=3
if [ -e /var/lib/trialboot/decision.json ]; then
    timeout 60 %{interpreter} -I -B -m trialboot.workers.check_removal || [ $? -ne $refused ] || exit 1
fi
if [ -d /run/systemd/system ]; then
    systemctl stop %{services} >/dev/null 2>&1 || :
    systemctl stop 'trialboot-*' >/dev/null 2>&1 || :
    # An interrupted worker counts as failed: clear our units from the list of failed units.
    systemctl reset-failed 'trialboot*' >/dev/null 2>&1 || :
fi
code=0
# Without GRUB, a boot store or a record there is nothing to give back. If there is a record,
# systemd-boot's partition may just be unmounted, while the default in its variables is still ours.
if [ ! -e /boot/grub/grub.cfg ] && [ ! -e /boot/trialboot ] && [ ! -e /efi/trialboot ] &&
    [ ! -e /boot/efi/trialboot ] && [ ! -e /var/lib/trialboot/decision.json ]; then
    :
else
    timeout 600 %{interpreter} -I -B -m trialboot.workers.uninstall || code=$?
fi
if [ $code -eq $refused ]; then
    [ ! -d /run/systemd/system ] || systemctl start --no-block %{started} || :
    exit 1
elif [ $code -ne 0 ]; then
    echo "trialboot: the boot loader could not be given back to the host." >&2
    echo "trialboot: GRUB: 'grub2-editenv - list' tells, as trialboot_admin_saved, what was saved before." >&2
    echo "trialboot: 'grub2-editenv - unset saved_entry', 'grub2-editenv - unset next_entry', remove" >&2
    echo "trialboot: /boot/trialboot/known-good.sh, and run grub2-mkconfig -o /boot/grub2/grub.cfg." >&2
    echo "trialboot: A file trial.env may name an entry that is booted once: remove it. It lies in" >&2
    echo "trialboot: EFI/trialboot on the ESP, in trialboot/ on /efi or on a partition below /boot, or" >&2
    echo "trialboot: in /boot/grub/trialboot. UEFI: 'efibootmgr -N' takes back what is booted next." >&2
    echo "trialboot: systemd-boot: \"bootctl set-default ''\", \"bootctl set-oneshot ''\"." >&2
    echo "trialboot: GRUB with boot entries, and systemd-boot: remove the file" >&2
    echo "trialboot: trialboot-known-good.conf from loader/entries." >&2
fi
systemctl --no-reload disable %{services} >/dev/null 2>&1 || :
rm -f /run/motd.d/trialboot || :
%{ours}/selinux-labels remove || :
%{ours}/set-up-python --remove || :
exit 0

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload >/dev/null 2>&1 || :
    if [ "$1" -ge 1 ]; then
        # Our units are ordered after the kubelet and k3s, whose start may never finish. If the
        # daemon is still waiting for them, start it now.
        timeout 20 systemctl try-restart trialbootd.service trialboot-metrics.socket >/dev/null 2>&1 || :
        ! rm %{stopped_for_downgrade} 2>/dev/null || timeout 20 systemctl start trialbootd.service || :
        if systemctl list-jobs --no-legend trialbootd.service 2>/dev/null | grep -q 'start *waiting'; then
            systemctl start --no-block --job-mode=ignore-dependencies trialbootd.service || :
        fi
    fi
fi
# Remove the files that «trialboot doctor --set» wrote, if they still have its header.
if [ "$1" -eq 0 ]; then
    for setting in /etc/default/grub.d/trialboot-panic.cfg /etc/trialboot/watchdog-in-initrd \
        /etc/systemd/system.conf.d/50-trialboot-watchdog.conf \
        /etc/systemd/networkd.conf.d/50-trialboot-keep-routes.conf \
        /etc/systemd/system/dnf-automatic.service.d/50-trialboot-take-turns.conf \
        /etc/systemd/system/dnf-automatic-install.service.d/50-trialboot-take-turns.conf \
        /etc/systemd/system/dnf5-automatic.service.d/50-trialboot-take-turns.conf \
        /etc/systemd/system/trialboot-metrics.socket.d/50-trialboot-cluster.conf \
        /etc/systemd/system/trialboot-metrics.socket.d/50-all-addresses.conf; do
        [ -f "$setting" ] || continue
        read -r first < "$setting" || continue
        case "$first" in
            "# Written by trialboot"*) rm -f "$setting" ;;
        esac
    done
    [ ! -d /run/systemd/system ] || systemctl daemon-reload >/dev/null 2>&1 || :
fi
# Regenerate GRUB's menu without our entry.
if [ "$1" -eq 0 ] && [ -e /boot/grub/grub.cfg ] && command -v update-grub >/dev/null; then
    update-grub || echo "trialboot: update-grub failed; run it again by hand." >&2
fi
exit 0

# Catches firmware, modules and kernels that change in a transaction that no dnf hook reported,
# mainly with bare rpm. Paths are matched as in the package, without resolving symlinks, so both
# spellings are listed. «un» runs before the first file is removed, the others at the end. Never
# fails.
%transfiletriggerun -- /usr/lib/firmware /usr/lib/modules /lib/firmware /lib/modules /boot
[ -x %{ours}/package-hook ] || exit 0
DPKG_FRONTEND_LOCKED='' DPKG_HOOK_ACTION=rpm-trigger \
    %{ours}/package-hook dpkg-begin </dev/null >/dev/null 2>&1 || :
exit 0

# This one runs after all scriptlets. A kernel's may have set the default without kernel-install,
# or kernel-install may have stopped before our last plugin.
%transfiletriggerin -- /usr/lib/firmware /usr/lib/modules /lib/firmware /lib/modules /boot
[ -x %{ours}/package-hook ] || exit 0
/usr/lib/kernel/install.d/21-trialboot-default.install add >/dev/null 2>&1 || :
DPKG_FRONTEND_LOCKED='' DPKG_HOOK_ACTION=rpm-trigger \
    %{ours}/package-hook dpkg-end </dev/null >/dev/null 2>&1 || :
exit 0

%transfiletriggerpostun -- /usr/lib/firmware /usr/lib/modules /lib/firmware /lib/modules /boot
[ -x %{ours}/package-hook ] || exit 0
DPKG_FRONTEND_LOCKED='' DPKG_HOOK_ACTION=rpm-trigger \
    %{ours}/package-hook dpkg-end </dev/null >/dev/null 2>&1 || :
exit 0
