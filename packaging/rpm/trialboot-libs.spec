# trialboot's Python libraries, for hosts whose distribution lacks them for Python 3.10 or later.
# packaging/build-rpm-libs compiles them, and passes in their folder and the version of Python.

%{!?trialboot_version:%{error:build it with packaging/build-rpm-libs}}
%global libs /usr/lib/trialboot/libs
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none

Name:           trialboot-libs
Version:        %{trialboot_version}
Release:        1.python%{python_version}
Summary:        The Python libraries that trialboot needs, built for Python %{python_version}
License:        Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND LGPL-2.1-or-later AND MIT
Requires:       /usr/bin/python%{python_version}
# Other packages must not find these private copies. The C libraries are required automatically.
AutoProv:       no

%description
dbus-python, prometheus_client, psutil, pyroute2, PyYAML and systemd-python, in
a folder that only trialboot reads. With this package trialboot runs on
python%{python_version} instead of the system's Python.

%install
mkdir -p %{buildroot}/usr/lib/trialboot
cp -R "%{compiled}" %{buildroot}%{libs}
ln -s /usr/bin/python%{python_version} %{buildroot}%{libs}/python3

%files
%dir /usr/lib/trialboot
%{libs}
