"""Menus and menu entries of GRUB for the tests of its parser."""

from tests.unit.answers import known
from trialboot.core.menus.grub import parse_menu


def menu_of(text, **environment):
    return known(parse_menu(text, environment))


HEADER = """\
load_env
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
if [ "${next_entry}" ]; then
  set default="${next_entry}"
  set next_entry=
  save_env next_entry
else
  set default="${saved_entry}"
fi
set timeout=0
"""
ENTRY = """\
menuentry 'NAME' --id NAME {
 if [ "${initrdfail}" = 1 ]; then
  linux /NAME root=PARTUUID=p ro
  initrd /i
 else
  linux /NAME root=PARTUUID=p ro panic=-1
 fi
 initrdfail
}
"""
WITHOUT, WITH = "root=PARTUUID=p ro panic=-1", "root=PARTUUID=p ro"
