"""What dpkg, apt and our hooks record about packages."""

TEXT = """\
Package: zlib1g
Status: install ok installed
Priority: optional
Architecture: amd64
Multi-Arch: same
Version: 1:1.2.13.dfsg-1
Description: compression library
 Package: this is not a field
 .
 Version: neither is this

Package: linux-image-6.1.0-56-amd64
Status: deinstall ok config-files
Architecture: amd64
Version: 6.1.1

Package: base
Status: hold ok installed
Architecture: all
Version: 3

Package: broken
Status: install ok half-configured
Architecture: all
Version: 4

Package: torn
Status: install reinstreq half-installed
Architecture: all
Version: 5

Package: waits
Status: install ok triggers-pending
Architecture: all
Version: 6

Package: zlib1g
Status: install ok installed
Architecture: i386
Version: 1:1.2.13.dfsg-1
"""
RECORD = """
Start-Date: 2026-11-25  13:11:00
Commandline: apt-get install linux-image-amd64
Requested-By: ann (1000)
Install: linux-image-6.1.0-56-amd64:amd64 (6.1.1, automatic)
Error: Sub-process /usr/bin/dpkg returned an error code (1)
End-Date: 2026-11-25  13:12:00
"""


WHOLE = """\
v=1
event=begin
up=12.34
boot=abc
pid=103
ppid=102
chain=102:sh 100:apt-get 90:bash
action=install
sudo_user=ann
command=apt-get install x=1
pkg=linux-image 1 < 2
pkg=firmware - < 1
end
"""
