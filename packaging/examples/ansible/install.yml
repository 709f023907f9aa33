---
# Installs trialboot on Debian nodes, gives them the same settings and arms them, one at a time.
# Nothing is rebooted. Run it again for new nodes and for new settings.
- name: Install trialboot and arm it
  hosts: "{{ nodes | default('nodes') }}"
  serial: "{{ at_once | default(1) }}"
  max_fail_percentage: 0
  become: true
  gather_facts: false
  tasks:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ package }}"
        dest: /var/cache/trialboot.deb
        mode: "0644"

    - name: Install it
      ansible.builtin.apt:
        deb: /var/cache/trialboot.deb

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
      when: settings is defined

    - name: Check the settings
      ansible.builtin.command: trialboot config --check
      changed_when: false

    - name: Let this host end its own failures
      ansible.builtin.command: trialboot doctor --set {{ item }}
      loop: "{{ protection | default(['panic']) }}"
      register: set
      changed_when: "'nothing to do' not in set.stdout + set.stderr"

    - name: Ask what it does now
      ansible.builtin.command: trialboot status --json
      register: before
      changed_when: false

    - name: Arm it, with the new settings
      ansible.builtin.command: trialboot arm
      changed_when: (before.stdout | from_json).mode != 'armed'

    - name: Wait until what runs is its known-good
      ansible.builtin.command: trialboot status --json
      register: status
      until: (status.stdout | from_json).pinned
      retries: "{{ patience | default(90) }}"
      delay: 10
      changed_when: false
