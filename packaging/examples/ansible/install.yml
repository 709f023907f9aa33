---
# Installs trialboot on nodes with apt or dnf, gives them the same settings and arms them in turn.
# With arm=false, new nodes only observe. Nothing is rebooted. Run it again for new nodes and for
# new settings. The folder 'collections' has to stay beside this file.
- name: Check the inventory
  ansible.builtin.import_playbook: collections/ansible_collections/trialboot/nodes/playbooks/check_inventory.yml

- name: Check the nodes
  hosts: &nodes "{{ nodes | default('k3s_cluster' if 'k3s_cluster' in groups and 'nodes' not in groups else 'nodes') }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Reach each node
      trialboot.nodes.inspect_node:
      register: inspected

    - name: Let ssh notice a connection that has died
      ansible.builtin.set_fact:
        ansible_ssh_common_args: "{{ inspected.ssh_options }}"
      when: inspected.ssh_options != ''

- name: Install and set up trialboot
  hosts: *nodes
  serial: "{{ at_once | default(1) }}"
  # Unlike max_fail_percentage, this also counts a node that has become unreachable.
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars:
    pattern: "{{ 'trialboot_*_all.deb' if debian.stat.exists else 'trialboot-[0-9]*.noarch.rpm' }}"
    beside: "{{ query('ansible.builtin.fileglob', playbook_dir ~ '/' ~ pattern) }}"
  tasks:
    - name: Find out whether the node is of Debian's family
      ansible.builtin.stat:
        path: /etc/debian_version
        get_checksum: false
      register: debian

    - name: Check that there is one package for this node
      ansible.builtin.assert:
        that: package is defined or beside | length == 1
        fail_msg: "Set 'package', or put exactly one {{ pattern }} beside this play."
        quiet: true

    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ package if package is defined else beside | first }}"
        dest: /var/cache/trialboot.{{ 'deb' if debian.stat.exists else 'rpm' }}
        mode: "0644"

    - name: Install it with apt
      ansible.builtin.apt:
        deb: /var/cache/trialboot.deb
      when: debian.stat.exists

    - name: Copy the libraries that the distribution lacks
      ansible.builtin.copy:
        src: "{{ libraries }}"
        dest: /var/cache/trialboot-libs.rpm
        mode: "0644"
      when: libraries is defined and not debian.stat.exists

    - name: Install it with dnf
      ansible.builtin.dnf:
        name: >-
          {{ ['/var/cache/trialboot.rpm']
          + (['/var/cache/trialboot-libs.rpm'] if libraries is defined else []) }}
        # The files come from the operator's own machine, and are not signed.
        disable_gpg_check: true
      when: not debian.stat.exists

    - name: Make the folder for settings
      ansible.builtin.file:
        path: /etc/trialboot/trialboot.d
        state: directory
        mode: "0755"

    - name: Write the settings that all nodes share
      ansible.builtin.copy:
        src: "{{ settings }}"
        dest: /etc/trialboot/trialboot.d/50-fleet.toml
        mode: "0644"
      register: written
      when: settings is defined

    - name: Check the settings
      ansible.builtin.command: trialboot config --check
      changed_when: false

    - name: Let this host end its own failures
      ansible.builtin.command: trialboot doctor --set {{ item }}
      loop: "{{ protection | default([]) }}"
      register: set
      changed_when: "'nothing to do' not in set.stdout + set.stderr"

    - name: Let automatic upgrades take turns, or not
      ansible.builtin.command: >-
        trialboot doctor --{{ 'set' if upgrades_take_turns | bool else 'unset' }} upgrades
      register: turns
      changed_when: "'nothing to' not in turns.stdout + turns.stderr"
      when: upgrades_take_turns is defined

    - name: Serve the metrics on all addresses, or only on loopback
      ansible.builtin.command: trialboot doctor --{{ 'set' if metrics | bool else 'unset' }} metrics
      register: served
      changed_when: "'nothing to' not in served.stdout + served.stderr"
      when: metrics is defined

    # After an installation or a reboot, a slow node has no state yet.
    - name: Ask what it does now
      trialboot.nodes.await_state:
        goal: daemon
        patience: "{{ patience | default(90) }}"
        pause: 10
      register: before

    - name: Arm it, with the new settings
      ansible.builtin.command: trialboot arm {{ '--accept-risks' if accept_risks | default(false) | bool else '' }}
      register: armed
      changed_when: before.mode != 'armed' or armed.stderr is search('(?m)^  (set|kept) ')
      when: arm | default(true) | bool

    - name: Load the new settings, and leave the mode as it is
      ansible.builtin.systemd:
        name: trialbootd
        state: reloaded
      when: not arm | default(true) | bool and written is changed

# 'trialboot arm' also succeeds on a node whose boot cannot be kept yet.
- name: Wait for the first known-good
  hosts: *nodes
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Wait until what runs is its known-good
      trialboot.nodes.await_state:
        goal: known_good
        patience: "{{ patience | default(90) }}"
        pause: 10
      when: arm | default(true) | bool
