---
# Sets a cluster up: the rollout board, the monitoring and the kubectl plugin, unless they are there,
# and trialboot on each node, with apt or dnf. It arms the nodes in turn, and reboots nothing.
# Run it again for new nodes, new settings and a new release.
# The steps are in the folder 'collections', which has to stay beside this file.
# These are its variables, with their defaults:
#
# The inventory's group, or a pattern such as "server:agent". Without a group nodes, the default is
# k3s-ansible's k3s_cluster.
#nodes: nodes
#
# With false, each node's mode stays as it is, so new nodes only observe.
#arm: true
#
# With false, the play leaves out the board, the monitoring and the plugin, and needs neither kubectl
# nor Helm. Otherwise it upgrades the chart too, unless somebody else has managed that release.
#set_up_cluster: true
#
# The command on your machine, such as "kubectl --context prod". Helm goes to the same cluster.
#kubectl: kubectl
#
# The package to install, in place of the one beside the play.
#package:
#
# The package trialboot-libs, for rpm hosts that lack the Python libraries.
#libraries:
#
# A file with settings for all nodes.
#settings:
#
# Whether to arm a node with a key that is sealed to a TPM, too small a /boot, or panic=0.
#accept_risks: false
#
# Further names for 'trialboot doctor --set'.
#protection: []
#
# With true, everybody may read the metrics, and with false only the node itself. Otherwise a new
# node serves its cluster.
#metrics:
#
# Whether automatic upgrades wait for their turn. On an armed node they do, unless this is false.
#upgrades_take_turns:
#
# How many nodes are set up at a time.
#at_once: 1
#
# How long the play waits for a node or for dpkg's lock, in steps of ten seconds.
#patience: 90

- name: Check the inventory
  ansible.builtin.import_playbook: collections/ansible_collections/trialboot/nodes/playbooks/check_inventory.yml

- name: Set trialboot up
  hosts: "{{ nodes | default('k3s_cluster' if 'k3s_cluster' in groups and 'nodes' not in groups else 'nodes') }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars:
    trialboot_choices:
      arm: "{{ arm | default(true) | bool }}"
      accept_risks: "{{ accept_risks | default(false) | bool }}"
      package: "{{ package | default('') }}"
      libraries: "{{ libraries | default('') }}"
      settings: "{{ settings | default('') }}"
      protection: "{{ [protection | default([])] | flatten }}"
      upgrades: "{{ (upgrades_take_turns | bool | ternary('set', 'unset')) if upgrades_take_turns is defined else '' }}"
      metrics: "{{ (metrics | bool | ternary('set', 'unset')) if metrics is defined else '' }}"
      patience: "{{ patience | default(90) }}"
      pause: "{{ short_pause | default(10) }}"
  tasks:
    - name: Reach each node
      trialboot.nodes.inspect_node:
      check_mode: false

    - name: Choose each node's package
      trialboot.nodes.install:
        choices: "{{ trialboot_choices }}"
        step: check
      register: trialboot_checked
      check_mode: false

    - name: Create the board and the monitoring
      trialboot.nodes.set_up_cluster:
        step: create
        kubectl: "{{ kubectl | default('kubectl') }}"
        pause: "{{ trialboot_choices.pause }}"
      run_once: true # noqa: run-once[task] the strategy is linear
      when: set_up_cluster | default(true) | bool

    # All nodes install before the first is armed, so that they check their boots at the same time.
    - name: Install trialboot
      trialboot.nodes.install:
        choices: "{{ trialboot_choices }}"
        step: install
      throttle: "{{ at_once | default(1) }}"

    - name: Arm the nodes
      trialboot.nodes.install:
        choices: "{{ trialboot_choices }}"
        step: arm
      throttle: "{{ at_once | default(1) }}"
      when: trialboot_choices.arm | bool

    - name: Ask doctor
      trialboot.nodes.install:
        choices: "{{ trialboot_choices }}"
        step: diagnose
      register: trialboot_diagnosed
      when: not ansible_check_mode

    # New alert rules may need the metrics of the new release, so they come after the nodes.
    - name: Bring the chart and the plugin up to date
      trialboot.nodes.set_up_cluster:
        step: update
        kubectl: "{{ kubectl | default('kubectl') }}"
        pause: "{{ trialboot_choices.pause }}"
      register: trialboot_cluster
      run_once: true # noqa: run-once[task] the strategy is linear
      when: set_up_cluster | default(true) | bool

    - name: Show what each node recovers from
      trialboot.nodes.report_recovery:
        notes: "{{ trialboot_cluster.notes | default([]) }}"
      run_once: true # noqa: run-once[task] the strategy is linear
      when: not ansible_check_mode
