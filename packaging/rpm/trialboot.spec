# The package for rpm systems. packaging/build-rpm passes in the version and the files of the
# checkout. It also builds with Debian's rpmbuild, which lacks the systemd and Python macros, so
# their expansions are written out. noarch, but tied to the Python version it was built with.

%{!?trialboot_version:%{error:build it with packaging/build-rpm}}
%{!?_unitdir:%global _unitdir /usr/lib/systemd/system}
%{!?_tmpfilesdir:%global _tmpfilesdir /usr/lib/tmpfiles.d}
%{!?python3_sitelib:%global python3_sitelib %(python3 -Ic "import sysconfig as s; n = s.get_scheme_names(); print(s.get_path('purelib', 'deb_system' if 'deb_system' in n else s.get_default_scheme(), {'base': '/usr', 'platbase': '/usr'}))")}
# Only dracut reads our dracut module, and dracut already requires bash.
%global __requires_exclude ^/bin/bash$
# The folder for our programs that package managers and initrds call, the same on all distributions.
%global ours /usr/lib/trialboot
%global services trialbootd.service trialboot-metrics.socket trialboot-before-reboot.service trialboot-ask.service trialboot-take.service trialboot-kexec.service trialboot-boot-check.service trialboot-load-test.service trialboot-late-start.timer trialboot-standstill.service trialboot-drill.service trialboot-mark.service trialboot-uncover.service

Name:           trialboot
Version:        %{trialboot_version}
Release:        1%{?dist}
Summary:        Makes every changed boot of a cluster node a trial that goes back by itself
License:        Apache-2.0
Source0:        trialboot-%{version}.tar
BuildArch:      noarch
BuildRequires:  pandoc
BuildRequires:  python3 >= 3.10
Requires:       dbus
Requires:       kmod-libs
Requires:       libzstd
Recommends:     libbpf
Requires:       python3 >= 3.10
Requires:       python3-dbus >= 1.2.18
Requires:       python3-prometheus_client >= 0.9
Requires:       python3-psutil >= 5.9
Requires:       python3-pyroute2 >= 0.6.4
Requires:       python3-pyyaml >= 5.4.1
Requires:       python3-systemd >= 234
Requires:       systemd >= 249
# Without it dnf5 calls no hook, and cannot install firmware while the kept firmware is mounted.
Requires:       (libdnf5-plugin-actions if libdnf5)
# Older actions plugins do not know «goal_resolved», so our file would make every run of dnf5 fail.
Conflicts:      libdnf5-plugin-actions < 5.2.10

%description
A new kernel, firmware, initrd or command line may cost a cluster node its
network. trialboot keeps what last booted well as the boot loader's default,
boots the changed set once, and compares what the node's network promises with
what came up. A node that cannot prove its network is cordoned, reboots into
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
done

%install
put() {
    mode=$1 folder=%{buildroot}$2
    shift 2
    mkdir -p "$folder"
    install -p -m "$mode" "$@" "$folder/"
}
launcher() {
    mkdir -p "%{buildroot}${1%/*}"
    printf '%%s\n' '#!/usr/bin/python3' 'import sys' '' "from trialboot.$2 import main" '' \
        'sys.exit(main())' >"%{buildroot}$1"
    chmod 755 "%{buildroot}$1"
}

mkdir -p %{buildroot}%{python3_sitelib}
cp -R agent/trialboot %{buildroot}%{python3_sitelib}/
launcher %{_bindir}/trialboot cli
launcher %{_sbindir}/trialbootd daemon
put 644 %{_unitdir} systemd/*.service systemd/*.socket systemd/*.timer
put 644 %{_tmpfilesdir} systemd/tmpfiles.d/trialboot.conf
put 644 /usr/share/dbus-1/system.d packaging/dbus/org.trialboot1.conf
put 644 /usr/share/bash-completion/completions packaging/completion/bash/trialboot
put 644 /usr/share/fish/vendor_completions.d packaging/completion/fish/trialboot.fish
put 644 /usr/share/zsh/site-functions packaging/completion/zsh/_trialboot
put 644 %{_sysconfdir}/trialboot packaging/trialboot.toml
mkdir -p %{buildroot}%{_sysconfdir}/trialboot/checks.d/required.d \
    %{buildroot}%{_sysconfdir}/trialboot/checks.d/wanted.d \
    %{buildroot}%{_sysconfdir}/trialboot/notify.d
for page in docs/man/*.[1-8]; do
    put 644 "%{_mandir}/man${page##*.}" "$page"
done

put 755 %{ours} packaging/boot/* packaging/dpkg/package-hook packaging/dpkg/package-notice packaging/dnf/dnf5-hook
cp -R packaging/initramfs %{buildroot}%{ours}/
put 755 %{ours}/watchdog packaging/watchdog/trialboot-watchdog
put 755 /usr/lib/dracut/modules.d/90trialboot-watchdog packaging/watchdog/90trialboot-watchdog/*.sh
put 755 %{_sysconfdir}/grub.d packaging/grub/09_trialboot
put 644 %{_sysconfdir}/default/grub.d packaging/grub/trialboot.cfg
put 644 %{python3_sitelib}/dnf-plugins packaging/dnf/trialboot.py
put 644 %{_sysconfdir}/dnf/libdnf5-plugins/actions.d packaging/dnf/trialboot.actions
mkdir -p %{buildroot}%{_sysconfdir}/motd.d
ln -s /run/trialboot/motd %{buildroot}%{_sysconfdir}/motd.d/trialboot
put 755 /usr/lib/systemd/system-shutdown packaging/kexec/trialboot-kexec
put 755 /usr/lib/kernel/install.d packaging/kernel-install/*.install

python3 -m compileall -q -s %{buildroot} \
    %{buildroot}%{python3_sitelib}/trialboot %{buildroot}%{python3_sitelib}/dnf-plugins

%files
%license LICENSE
%doc README.md CHANGELOG.md docs/operations/*.md packaging/grafana/trialboot.json packaging/kubernetes/fleet.yaml packaging/prometheus/*.yml systemd/trialboot-operator-checks.service.d.example packaging/examples
%{_bindir}/trialboot
%{_sbindir}/trialbootd
%{python3_sitelib}/trialboot
%dir %{python3_sitelib}/dnf-plugins
%dir %{python3_sitelib}/dnf-plugins/__pycache__
%{python3_sitelib}/dnf-plugins/trialboot.py
%{python3_sitelib}/dnf-plugins/__pycache__/trialboot.*
%{_unitdir}/*
%{_tmpfilesdir}/trialboot.conf
%{_mandir}/man?/trialboot*
%{ours}
/usr/lib/dracut/modules.d/90trialboot-watchdog
/usr/lib/kernel/install.d/21-trialboot-default.install
/usr/lib/kernel/install.d/99-zz-trialboot.install
/usr/lib/systemd/system-shutdown/trialboot-kexec
/usr/share/bash-completion/completions/trialboot
/usr/share/dbus-1/system.d/org.trialboot1.conf
/usr/share/fish/vendor_completions.d/trialboot.fish
/usr/share/zsh/site-functions/_trialboot
%{_sysconfdir}/motd.d/trialboot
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
    echo "trialboot: this package takes the place of what «trialboot install» wrote."
    %{ours}/remove-local-files || :
fi
exit 0

%post
systemd-tmpfiles --create trialboot.conf >/dev/null 2>&1 || :
if [ "$1" -eq 1 ]; then
    systemctl --no-reload preset %{services} >/dev/null 2>&1 || :
fi
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload >/dev/null 2>&1 || :
fi
# A drop-in survives a removal, and may arm this host again.
if [ "$1" -eq 1 ]; then
    armed=$(grep -lE "^[[:space:]]*mode[[:space:]]*=[[:space:]]*[\"']armed" \
        /etc/trialboot/trialboot.toml /etc/trialboot/trialboot.d/*.toml 2>/dev/null | tail -n 1) || :
    if [ -n "$armed" ]; then
        echo "trialboot is armed, by $armed; to only observe: trialboot disarm"
    else
        echo "trialboot only observes; next: trialboot doctor"
    fi
fi
exit 0

# An upgrade applies no presets: enable the units that 0.1.0 or 0.2.0 lacked, if the daemon is
# enabled.
%triggerun -- trialboot < 0.3.0
! systemctl --quiet is-enabled trialbootd.service 2>/dev/null ||
    systemctl --no-reload enable trialboot-ask.service trialboot-take.service \
        trialboot-drill.service trialboot-mark.service >/dev/null 2>&1 || :
exit 0

# Stop the daemon first, so that nothing arms the boot loader again, then give the boot loader back
# to the host. This is idempotent. A failure is reported and never blocks the removal.
%preun
[ "$1" -eq 0 ] || exit 0
if [ -d /run/systemd/system ]; then
    systemctl --no-reload disable --now %{services} >/dev/null 2>&1 || :
    systemctl stop 'trialboot-*' >/dev/null 2>&1 || :
    # An interrupted worker counts as failed: clear our units from the list of failed units.
    systemctl reset-failed 'trialboot*' >/dev/null 2>&1 || :
else
    systemctl --no-reload disable %{services} >/dev/null 2>&1 || :
fi
# Without GRUB, a vault or a record there is nothing to give back. If there is a record,
# systemd-boot's partition may just be unmounted, while the default in its variables is still ours.
if [ ! -e /boot/grub/grub.cfg ] && [ ! -e /boot/trialboot ] && [ ! -e /efi/trialboot ] &&
    [ ! -e /boot/efi/trialboot ] && [ ! -e /var/lib/trialboot/decision.json ]; then
    exit 0
fi
if ! timeout 600 /usr/bin/python3 -I -B -m trialboot.workers.uninstall; then
    echo "trialboot: the boot loader could not be given back to the host." >&2
    echo "trialboot: GRUB: «grub2-editenv - list» tells, as trialboot_admin_saved, what was saved before." >&2
    echo "trialboot: «grub2-editenv - unset saved_entry», «grub2-editenv - unset next_entry», remove" >&2
    echo "trialboot: /boot/trialboot/known-good.sh, and run grub2-mkconfig -o /boot/grub2/grub.cfg." >&2
    echo "trialboot: A file trial.env may name an entry that is booted once: remove it. It lies in" >&2
    echo "trialboot: EFI/trialboot on the ESP, in trialboot/ on /efi or on a partition below /boot, or" >&2
    echo "trialboot: in /boot/grub/trialboot. UEFI: «efibootmgr -N» takes back what is booted next." >&2
    echo "trialboot: systemd-boot: «bootctl set-default ''», «bootctl set-oneshot ''»." >&2
    echo "trialboot: GRUB with boot entries, and systemd-boot: remove the file" >&2
    echo "trialboot: trialboot-known-good.conf from loader/entries." >&2
fi
exit 0

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload >/dev/null 2>&1 || :
    if [ "$1" -ge 1 ]; then
        # Our units are ordered after the kubelet and k3s, whose start may never finish. If the
        # daemon is still waiting for them, start it now.
        timeout 20 systemctl try-restart trialbootd.service trialboot-metrics.socket >/dev/null 2>&1 || :
        if systemctl list-jobs --no-legend trialbootd.service 2>/dev/null | grep -q 'start *waiting'; then
            systemctl start --no-block --job-mode=ignore-dependencies trialbootd.service || :
        fi
    fi
fi
# Remove the files that «trialboot doctor --set» wrote, if they still have its header.
if [ "$1" -eq 0 ]; then
    for setting in /etc/default/grub.d/trialboot-panic.cfg /etc/trialboot/watchdog-in-initrd \
        /etc/systemd/system.conf.d/50-trialboot-watchdog.conf \
        /etc/systemd/system/trialboot-metrics.socket.d/50-all-addresses.conf; do
        [ -f "$setting" ] || continue
        read -r first < "$setting" || continue
        case "$first" in
            "# Written by trialboot"*) rm -f "$setting" ;;
        esac
    done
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

%transfiletriggerin -- /usr/lib/firmware /usr/lib/modules /lib/firmware /lib/modules /boot
[ -x %{ours}/package-hook ] || exit 0
DPKG_FRONTEND_LOCKED='' DPKG_HOOK_ACTION=rpm-trigger \
    %{ours}/package-hook dpkg-end </dev/null >/dev/null 2>&1 || :
exit 0

%transfiletriggerpostun -- /usr/lib/firmware /usr/lib/modules /lib/firmware /lib/modules /boot
[ -x %{ours}/package-hook ] || exit 0
DPKG_FRONTEND_LOCKED='' DPKG_HOOK_ACTION=rpm-trigger \
    %{ours}/package-hook dpkg-end </dev/null >/dev/null 2>&1 || :
exit 0
