---
# Upgrades nodes and reboots those whose next boot changes. Workers go one by one, or in `batches`
# that must fit the rollout board's budget. Control plane nodes follow one by one. No node is
# drained. A node waits for Longhorn's replicas, but not for Ceph's. The play stops if a node does
# not pass its trial, or would install a package that has failed on another node.
- name: Tell control plane nodes from workers
  hosts: "{{ nodes | default('nodes') }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Look for the files of etcd or an API server
      ansible.builtin.command: >-
        ls -d /etc/kubernetes/manifests/kube-apiserver.yaml /var/lib/etcd /var/lib/k0s/etcd
        /var/lib/rancher/k3s/server/db /var/lib/rancher/rke2/server/db
      register: found
      changed_when: false
      failed_when: found.rc not in [0, 1, 2]
      check_mode: false
      tags: always

    - name: Group the nodes by their role
      ansible.builtin.group_by:
        key: trialboot_{{ 'servers' if control_plane | default(found.stdout != '') | bool else 'workers' }}
      # One at a time, so that the groups keep the inventory's order.
      throttle: 1
      changed_when: false
      tags: always

- name: Upgrade workers
  hosts: "{{ [nodes | default('nodes'), '&trialboot_workers'] | flatten }}"
  serial: "{{ batches | default(1) }}"
  max_fail_percentage: 0
  become: true
  gather_facts: false
  tasks: &upgrade
    - name: Find out whether the node is of Debian's family
      ansible.builtin.stat:
        path: /etc/debian_version
        get_checksum: false
      register: debian
      tags: packages

    - name: Fetch apt's lists, so that trialboot sees what it would install
      ansible.builtin.apt:
        update_cache: true
      changed_when: false
      when: debian.stat.exists
      tags: packages

    - name: Upgrade the packages in this node's turn
      tags: packages
      block:
        - name: Wait for this node's turn to upgrade
          # Exit status 3: not now. Exit status 2: this trialboot is too old to know the command.
          ansible.builtin.command: trialboot may-upgrade --json --wait 2m
          register: may_upgrade
          until: >-
            may_upgrade.rc != 3 or '"stopped": true' in may_upgrade.stdout
          failed_when: may_upgrade.rc not in [0, 2]
          retries: "{{ [turn_minutes | default(26 * 60) | int // 3, 1] | max }}"
          delay: 60
          changed_when: false
          tags: turn

        - name: Upgrade the packages with apt
          ansible.builtin.apt:
            upgrade: dist
          when: debian.stat.exists

        - name: Upgrade the packages with dnf
          ansible.builtin.dnf:
            name: "*"
            state: latest
            update_only: true
            update_cache: true
          when: not debian.stat.exists
      always:
        - name: Say that the upgrade has ended
          ansible.builtin.command: trialboot may-upgrade --done
          changed_when: false
          failed_when: false
          tags: turn

    - name: Wait until nothing speaks against a reboot
      # Exit status 3 while nothing is armed: the change may be held or refused, and waiting would
      # not help. This script exits with 4 if other nodes go first, and 5 if one of them has failed.
      ansible.builtin.shell: &ask >-
        trialboot may-reboot --no-reserve || { test $? = 3 &&
        case "$(trialboot status --json)" in
        *'"phase": "armed"'*'"answer": "wait"'*) exit 4 ;;
        *'"phase": "armed"'*'"answer": "failed"'*) exit 5 ;;
        *'"phase": "armed"'*) false ;; esac; }
      register: may_reboot
      until: may_reboot.rc in [0, 4, 5]
      failed_when: may_reboot.rc not in [0, 4]
      retries: "{{ patience | default(30) }}"
      delay: 10
      changed_when: false

    - name: Wait until the other nodes have run the change for long enough
      ansible.builtin.shell: *ask
      register: waited
      until: waited.rc in [0, 5]
      retries: "{{ turn_minutes | default(26 * 60) }}"
      delay: 60
      changed_when: false
      when: may_reboot.rc == 4

    - name: Ask whether a reboot changes what runs
      ansible.builtin.command: trialboot next --exit-code
      register: following
      changed_when: false
      failed_when: following.rc not in [0, 1]

    # Without a rollout board, nothing else would notice a server that has failed meanwhile.
    - name: Wait until the other control plane nodes are sound
      ansible.builtin.command: trialboot status --json
      delegate_to: "{{ item }}"
      loop: "{{ groups.trialboot_servers | default([]) | difference([inventory_hostname]) }}"
      register: other
      until: other.rc == 0 and ((other.stdout | from_json).verdict or {}).get('outcome') == 'sound'
      retries: "{{ patience | default(30) }}"
      delay: 10
      changed_when: false
      when: following.rc == 1 and 'trialboot_servers' in group_names

    - name: Take this node's turn
      ansible.builtin.command: trialboot may-reboot
      register: turn
      until: turn.rc == 0
      retries: "{{ patience | default(30) }}"
      delay: 10
      changed_when: false
      when: following.rc == 1

    - name: Reboot, and wait for the end of the trial
      ansible.builtin.reboot:
        reboot_command: "{{ reboot_command | default(omit) }}"
        # Fails until this boot has a verdict, and during the rollback after a bad one. A stranded
        # node needs a human at once. Exit status 3: another reboot is safe, and would try nothing.
        test_command: >-
          state=$(trialboot status --json) &&
          if ! echo "$state" | grep -q '"phase": "stranded"'; then
          echo "$state" | grep -q '"outcome":' &&
          { trialboot may-reboot --no-reserve || test $? = 3; }; fi
        reboot_timeout: 3600
      when: following.rc == 1

    - name: Read where the node stands
      ansible.builtin.command: trialboot status --json
      register: status
      changed_when: false

    - name: Stop if the node rolled back
      ansible.builtin.assert:
        that: state.phase in ['steady', 'armed']
        fail_msg: "{{ state.meaning }}: see 'trialboot why' there"
      vars:
        state: "{{ status.stdout | from_json }}"

    - name: Stop if the update has not passed
      ansible.builtin.assert:
        that:
          - state.phase == 'steady'
          - state.verdict.outcome == 'sound'
        fail_msg: "verdict {{ state.verdict.outcome }}, {{ state.meaning }}: see 'trialboot status' there"
      vars:
        state: "{{ status.stdout | from_json }}"
      when: following.rc == 1

- name: Upgrade control plane nodes
  hosts: "{{ [nodes | default('nodes'), '&trialboot_servers'] | flatten }}"
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks: *upgrade
