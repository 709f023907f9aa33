---
# Upgrades nodes one by one, the workers first, and stops at the first node that fails.
# The first node with new versions installs them under its running pods, and is watched before it
# is drained and rebooted. Each later node is drained first. After an interruption, run it again.
# The steps are in the folder 'collections', which has to stay beside this file.
# These are its variables, with their defaults:
#
# The inventory's group, or a pattern such as "server:agent". Without a group nodes, the default is
# k3s-ansible's k3s_cluster.
#nodes: nodes
#
# With false, the play needs no kubectl and watches no applications. Nodes install under their running
# pods, and reboot only if their next boot changes, so a package that breaks the boot can reach all.
#drain: true
#
# The command on your machine, such as "kubectl --context prod". The play finds each Node by its boot
# ID, so the inventory's names need not match.
#kubectl: kubectl
#
# Further options for 'kubectl drain', such as "--delete-emptydir-data", or "--force" for pods without
# a controller.
#drain_options:
#
# How long a drain may take.
#drain_timeout: 30m
#
# A URL for each node, which must answer after the upgrade if it did before. Each status below 500
# counts. The play uses no proxy, follows no redirect, and does not verify the certificate.
#url:
#
# Whether to wait until all servers may reboot, in place of ending.
#wait_for_servers: false
#
# How long a node waits for its turn before the play stops, in minutes.
#turn_minutes: 1560
#
# The length of the shorter waits and of the first node's watch, in steps of ten seconds. An
# application may fail for twice as long.
#patience: 30
#
# Ansible's serial for the workers, as a number or a list. The board's budget still applies. Without a
# board, all nodes of a batch go at once.
#batches: 1
#
# Whether a host is a server. Otherwise the play goes by its files and by its Node's label.
#control_plane:
#
# The command that reboots.
#reboot_command: shutdown -r now

- name: Check the inventory
  ansible.builtin.import_playbook: collections/ansible_collections/trialboot/nodes/playbooks/check_inventory.yml

- name: Check the nodes
  hosts: &nodes "{{ nodes | default('k3s_cluster' if 'k3s_cluster' in groups and 'nodes' not in groups else 'nodes') }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tags: always
  vars: &shared
    trialboot_nodes: "{{ groups.trialboot_workers | default([]) + groups.trialboot_servers | default([]) }}"
  tasks:
    - name: Reach each node
      trialboot.nodes.inspect_node:
        settings:
          drain: "{{ drain | default(true) | bool }}"
          kubectl: "{{ kubectl | default('kubectl') }}"
          drain_options: "{{ drain_options | default('') }}"
          drain_timeout: "{{ drain_timeout | default('30m') }}"
          url: "{{ url | default('') }}"
          turn_minutes: "{{ turn_minutes | default(1560) }}"
          patience: "{{ patience | default(30) }}"
          short_pause: "{{ short_pause | default(10) }}"
          long_pause: "{{ long_pause | default(60) }}"
          reboot_command: "{{ reboot_command | default('shutdown -r now') }}"
          reboot_request: "{{ reboot_request | default('/run/reboot-required') }}"
          reboot_note: "{{ reboot_note | default('/run/trialboot-play-reboots') }}"
          url_note: "{{ url_note | default('/var/lib/trialboot-play-url') }}"
          faults_note: "{{ faults_note | default('/var/lib/trialboot-play-faults') }}"
          applications_note: "{{ applications_note | default('/var/lib/trialboot-play-applications') }}"
          upgrade_log: "{{ upgrade_log | default('/var/log/trialboot-play.log') }}"
      register: inspected

    - name: Tell control plane nodes from workers
      vars:
        kind: trialboot_{{ 'servers' if control_plane | default(inspected.is_server) | bool else 'workers' }}
      # A node that an earlier run has left drained goes first, so that no second one is drained beside it.
      ansible.builtin.group_by:
        key: "{{ kind ~ '_drained' if inspected.is_drained else kind }}"
        parents: "{{ kind if inspected.is_drained else 'all' }}"
      # One at a time, so that the groups keep the inventory's order.
      throttle: 1
      changed_when: false

    # This comes first, because the other nodes wait for one that has given its update up.
    - name: Roll back
      run_once: true # noqa: run-once[task] the strategy is linear
      block:
        # The board chooses their order, so the play comes to each node several times.
        - name: Reboot the nodes that wait for their rollback
          trialboot.nodes.upgrade:
            steps: [roll_back]
          delegate_to: "{{ item }}"
          loop: >-
            {{ trialboot_nodes * 3 if ansible_play_hosts
            | map('extract', hostvars, ['inspected', 'wants_rollback']) is any else [] }}
      rescue:
        - &report
          name: Say why the play has stopped
          trialboot.nodes.report:
            nodes: "{{ trialboot_nodes }}"
          run_once: true # noqa: run-once[task] the strategy is linear

- name: Upgrade workers
  hosts: "{{ ['trialboot_workers_drained', 'trialboot_workers'] | select('in', groups) | join(':') or '!all' }}"
  serial: "{{ batches | default(1) }}"
  max_fail_percentage: 0
  become: true
  gather_facts: false
  tags: always
  vars: *shared
  tasks:
    - name: Upgrade a batch
      block:
        # Ansible holds each node of a batch until all have ended a task. With a task for each
        # step, one node would wait for the soak of another, which could not begin.
        - name: Upgrade the node in its turn
          trialboot.nodes.upgrade:
            steps: [prepare, install, reboot]
          register: upgraded
      rescue: &stop
        - name: Leave the node in a safe state
          trialboot.nodes.upgrade:
            stop: "{{ trialboot_failures | map(attribute='msg') | join(' ') }}"
            because_of: "{{ trialboot_failures | selectattr('item', 'defined') | map(attribute='item') | list }}"
          vars:
            trialboot_failures: "{{ ansible_failed_result.results | default([ansible_failed_result])
              | selectattr('failed', 'defined') | selectattr('failed') | list }}"
          register: trialboot_left
          # A step that has stopped by itself has done that already.
          when: not ansible_failed_result.has_stopped | default(false)

        - name: Reboot the nodes that wait for their rollback
          trialboot.nodes.upgrade:
            steps: [roll_back]
          delegate_to: "{{ item }}"
          loop: "{{ trialboot_nodes * 3 if ansible_failed_result.rollback_waits | default(false) else [] }}"
          throttle: 1
          # The report has the failure.
          failed_when: false

        - name: Ask the nodes that are the cause
          trialboot.nodes.upgrade:
            steps: [mark_as_failed]
          delegate_to: "{{ item }}"
          loop: "{{ ansible_failed_result.failed_hosts | default(trialboot_left.failed_hosts | default([])) }}"
          throttle: 1

        - *report

- name: Upgrade a control plane node
  hosts: "{{ ['trialboot_servers_drained', 'trialboot_servers'] | select('in', groups) | join(':') or '!all' }}"
  serial: 1
  max_fail_percentage: 0
  become: true
  gather_facts: false
  tags: always
  vars: *shared
  tasks: &server
    - name: Upgrade it while the others are healthy
      block:
        - name: Look for updates, and wait for the node's turn
          trialboot.nodes.upgrade:
            steps: [prepare]
          register: upgraded

        # Without a rollout board, nothing else would notice a server that has failed meanwhile.
        - &await_other_servers
          name: Check the other control plane nodes
          trialboot.nodes.await_state:
            goal: quorum
            patience: "{{ patience | default(30) }}"
            pause: "{{ short_pause | default(10) }}"
          delegate_to: "{{ item }}"
          loop: >-
            {{ groups.trialboot_servers | difference([inventory_hostname])
            if upgraded.out_of_service and 'trialboot_servers' in group_names else [] }}

        - name: Install the updates
          trialboot.nodes.upgrade:
            steps: [install]
          register: upgraded

        - *await_other_servers

        - name: Reboot if needed, and return the node to service
          trialboot.nodes.upgrade:
            steps: [reboot]
          register: upgraded
      rescue: *stop

- name: Find the control plane nodes that wait until the update has run for a day
  hosts: *nodes
  gather_facts: false
  tags: always
  tasks:
    - name: Note which reboots are still to come
      ansible.builtin.add_host:
        name: "{{ item }}"
        groups: trialboot_put_off
      loop: "{{ ansible_play_hosts | map('extract', hostvars) | selectattr('upgraded.is_put_off')
        | map(attribute='inventory_hostname') | list }}"
      changed_when: false
      when: wait_for_servers | default(false) | bool

# They come last, because one of them may wait for a server that follows it in the inventory.
- name: Reboot a control plane node that has waited
  hosts: "{{ 'trialboot_put_off' if 'trialboot_put_off' in groups else '!all' }}"
  serial: 1
  max_fail_percentage: 0
  become: true
  gather_facts: false
  tags: always
  vars: *shared
  tasks: *server

- name: End
  hosts: *nodes
  gather_facts: false
  tags: always
  vars: *shared
  tasks:
    - name: Show all nodes
      trialboot.nodes.report:
        nodes: "{{ trialboot_nodes }}"
      run_once: true # noqa: run-once[task] the strategy is linear
