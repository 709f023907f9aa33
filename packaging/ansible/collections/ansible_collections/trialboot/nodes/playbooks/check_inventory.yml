---
# Ansible ends successfully if a play matches no host. So this one runs on any host, and connects to none.
- name: Check the inventory
  hosts: all:localhost
  any_errors_fatal: true
  gather_facts: false
  tags: always
  vars:
    wanted: "{{ nodes | default('k3s_cluster' if 'k3s_cluster' in groups and 'nodes' not in groups else 'nodes') }}"
    own_groups: "{{ groups | difference(['all', 'ungrouped']) | sort | join(', ') }}"
  tasks:
    - name: Stop if no node is chosen
      ansible.builtin.assert:
        that: >-
          query('ansible.builtin.inventory_hostnames', [wanted] | flatten | join(','))
          | intersect(ansible_play_hosts_all) | length > 0
        fail_msg: >-
          No host matches '{{ wanted }}'{{ ' within --limit' if ansible_limit is defined else '' }},
          so nothing was done. The inventory has {{ 'these groups: ' ~ own_groups if own_groups else 'no groups' }}.
          Name your nodes, as in --extra-vars nodes=all or --extra-vars nodes=server:agent.
        quiet: true
      run_once: true # noqa: run-once[task] the strategy is linear
