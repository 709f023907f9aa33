---
# Upgrades nodes one by one, the workers first, and stops at the first node that fails.
# With drain=true, a node is drained before it installs, and is then rebooted. Without that, a node
# reboots only if its next boot changes. After an interruption, run the same command again.
# The variables are listed in /usr/share/doc/trialboot/ansible.md.
- name: Check the nodes, and tell control plane nodes from workers
  hosts: "{{ nodes | default('nodes') }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tags: always
  tasks:
    - name: Ask for the release of trialboot
      ansible.builtin.command: trialboot --version
      register: release
      changed_when: false
      check_mode: false

    - name: Stop if that release is too old for this play
      ansible.builtin.assert:
        that: release.stdout.split() | last is version('0.10.0', '>=')
        fail_msg: >-
          {{ inventory_hostname }} has {{ release.stdout }}, and this play needs 0.10.0 or newer.
          Upgrade trialboot with install.yml first. Nothing was changed.
        quiet: true

    - name: Look for the files of etcd or an API server
      ansible.builtin.command: >-
        ls -d /etc/kubernetes/manifests/kube-apiserver.yaml /var/lib/etcd /var/lib/k0s/etcd
        /var/lib/rancher/k3s/server/db /var/lib/rancher/rke2/server/db
      register: found
      changed_when: false
      failed_when: found.rc not in [0, 1, 2]
      check_mode: false

    - name: Group the nodes by their role
      ansible.builtin.group_by:
        key: trialboot_{{ 'servers' if control_plane | default(found.stdout != '') | bool else 'workers' }}
      # One at a time, so that the groups keep the inventory's order.
      throttle: 1
      changed_when: false

- name: Upgrade workers
  hosts: "{{ [nodes | default('nodes'), '&trialboot_workers'] | flatten }}"
  serial: "{{ batches | default(1) }}"
  max_fail_percentage: 0
  become: true
  gather_facts: false
  vars: &shared
    drains: "{{ drain | default(false) | bool }}"
    kubectl_command: "{{ kubectl | default('kubectl') }}"
    tries: "{{ patience | default(30) }}"
    short_pause: 10
    long_pause: 60
    longest_wait: "{{ turn_minutes | default(26 * 60) }}"
    reboot_request: /run/reboot-required
    # What a second run has to know. The first note ends with the reboot.
    reboot_note: /run/trialboot-play-reboots
    url_note: /var/lib/trialboot-play-url
    # Kubernetes records who has set a cordon, and forgets that with the uncordon.
    cordon_owner: upgrade.yml
    node_in_cluster: "{{ node_object.stdout.split() | first }}"
    was_cordoned: "{{ node_object.stdout.split() | length > 1 }}"
    has_packages: "{{ apt_plan | default({}) is changed or dnf_plan | default({}) is changed }}"
    state: "{{ status.stdout | from_json }}"
    is_sound: "{{ status.rc in [0, 1] and (state.verdict or {}).get('outcome') == 'sound' }}"
    # Exit statuses of 'may-reboot --detailed'.
    reboot_is: {safe: 0, waiting: 3, on_trial: 4, stopped: 5, held_back: 6, for_servers_wait: 7}
    final_answers: >-
      {{ [reboot_is.safe, reboot_is.stopped, reboot_is.held_back]
      + ([] if is_put_off is defined else [reboot_is.for_servers_wait]) }}
  tasks: &upgrade
    - name: Upgrade one node
      block:
        - &await_verdict
          name: Wait for the verdict on this node
          # A higher exit status: the verdict is still due, or the daemon does not run.
          ansible.builtin.command: timeout 60 trialboot status --watch --json --exit-code
          register: status
          until: status.rc in [0, 1, 2]
          failed_when: status.rc not in [0, 1, 2]
          retries: "{{ 2 * tries | int }}"
          delay: "{{ short_pause }}"
          changed_when: false
          tags: always

        - name: Remember how the node was found
          ansible.builtin.set_fact:
            was_sound: "{{ is_sound }}"
            is_touched: false
          tags: always

        # By its boot, because a name may also exist in the cluster of another kubectl context.
        - name: Find this node in the cluster
          ansible.builtin.command: >-
            {{ kubectl_command }} get nodes --output
            'jsonpath={range .items[?(@.status.nodeInfo.bootID=="{{ state.boot }}")]}{.metadata.name}
            {.spec.unschedulable}{"\n"}{end}'
          delegate_to: localhost
          become: false
          register: node_object
          until: node_object.stdout_lines | default([]) | length == 1
          retries: 3
          delay: "{{ short_pause }}"
          changed_when: false
          when: drains | bool
          tags: always

        - name: Check traffic into the node
          when: url | default('') != ''
          tags: always
          block:
            - name: Try the node's URL from this machine
              ansible.builtin.uri: &request
                url: "{{ url }}"
                # The answer must be the node's own. Its certificate rarely names the node.
                use_proxy: false
                follow_redirects: none
                validate_certs: false
                timeout: 10
              delegate_to: localhost
              become: false
              register: first_answer
              until: 0 < first_answer.status | default(0) < 500
              retries: 2
              delay: 1
              failed_when: false

            - name: Remember that it has answered
              ansible.builtin.copy:
                content: "{{ url | hash('sha256') }}"
                dest: "{{ url_note }}"
                mode: "0600"
              changed_when: false
              when: 0 < first_answer.status | default(0) < 500

        - name: Upgrade the packages
          when: is_put_off is not defined
          tags: packages
          block:
            - name: Find out whether the node is of Debian's family
              ansible.builtin.stat:
                path: /etc/debian_version
                get_checksum: false
              register: debian

            - name: Fetch apt's lists, so that trialboot sees what it would install
              ansible.builtin.apt:
                update_cache: true
              changed_when: false
              when: debian.stat.exists
              tags: package_manager

            - name: Find out whether apt would install anything
              ansible.builtin.apt:
                upgrade: dist
              check_mode: true
              register: apt_plan
              when: drains | bool and debian.stat.exists
              tags: package_manager

            - name: Find out whether dnf would install anything
              ansible.builtin.dnf: &all_updates
                name: "*"
                state: latest
                update_only: true
                update_cache: true
              check_mode: true
              register: dnf_plan
              when: drains | bool and not debian.stat.exists
              tags: package_manager

        - name: Upgrade the packages in this node's turn
          when: is_put_off is not defined and (has_packages | bool or not drains | bool)
          tags: packages
          block:
            - name: Ask for this node's turn to upgrade
              ansible.builtin.command: trialboot may-upgrade --json
              register: may_upgrade
              failed_when: may_upgrade.rc != 0 and (may_upgrade.rc != 3 or (may_upgrade.stdout | from_json).stopped)
              changed_when: false
              tags: turn

            - name: Say what the upgrade waits for
              ansible.builtin.debug:
                msg: "{{ inventory_hostname }} waits: {{ (may_upgrade.stdout | from_json).reason }}"
              when: may_upgrade.rc | default(0) != 0
              tags: turn

            - name: Wait for this node's turn to upgrade
              ansible.builtin.command: trialboot may-upgrade --json --wait 2m
              register: upgrade_turn
              until: upgrade_turn.rc != 3 or (upgrade_turn.stdout | from_json).stopped
              retries: "{{ [longest_wait | int // 3, 1] | max }}"
              delay: "{{ long_pause }}"
              changed_when: false
              when: may_upgrade.rc | default(0) != 0
              tags: turn

            # Without a rollout board, nothing else would notice a server that has failed meanwhile.
            - &await_other_servers
              name: Wait until the other control plane nodes are sound
              ansible.builtin.command: trialboot status --json
              delegate_to: "{{ item }}"
              loop: "{{ groups.trialboot_servers | default([]) | difference([inventory_hostname]) }}"
              register: other
              until: other.rc == 0 and ((other.stdout | from_json).verdict or {}).get('outcome') == 'sound'
              retries: "{{ tries }}"
              delay: "{{ short_pause }}"
              changed_when: false
              when: "'trialboot_servers' in group_names and (drains | bool or reboots | default(false))"

            - &drain
              name: Take the node out of service
              when: drains | bool
              delegate_to: localhost
              become: false
              block:
                # A cordon that is there already keeps its owner.
                - &cordon
                  name: Cordon the node
                  ansible.builtin.command: >-
                    {{ kubectl_command }} patch node {{ node_in_cluster }} --field-manager={{ cordon_owner }}
                    --patch '{"spec": {"unschedulable": true} }'
                  changed_when: true

                - name: Drain the node, which waits for disruption budgets
                  ansible.builtin.command: >-
                    {{ kubectl_command }} drain {{ node_in_cluster }} --ignore-daemonsets
                    --timeout={{ drain_timeout | default('30m') }} {{ drain_options | default('') }}
                  changed_when: true

            - name: Check that nothing has stopped the upgrade during the drain
              ansible.builtin.command: trialboot may-upgrade --wait {{ tries | int * short_pause }}s
              changed_when: false
              when: drains | bool
              tags: turn

            - name: Remember that a reboot has to follow
              ansible.builtin.file:
                path: "{{ reboot_note }}"
                state: touch
                mode: "0644"
              when: drains | bool

            - &touch
              name: Remember that the node is being changed
              ansible.builtin.set_fact:
                is_touched: true

            - name: Upgrade the packages with apt
              ansible.builtin.apt:
                upgrade: dist
              when: debian.stat.exists
              tags: package_manager

            - name: Upgrade the packages with dnf
              ansible.builtin.dnf: *all_updates
              when: not debian.stat.exists
              tags: package_manager
          always:
            - name: Say that the upgrade has ended
              ansible.builtin.command: trialboot may-upgrade --done
              changed_when: false
              failed_when: false
              tags: turn

        - *await_verdict

        # A node that had a fault before goes on, because the reboot may bring its fix.
        - name: Stop if the packages have harmed the node
          ansible.builtin.assert:
            that: is_sound | bool or not was_sound | bool
            fail_msg: "{{ inventory_hostname }} is not sound after its upgrade"
            quiet: true
          tags: always

        - name: Wait until nothing on the node speaks against a reboot
          ansible.builtin.command: &ask trialboot may-reboot --no-reserve --detailed
          register: may_reboot
          until: may_reboot.rc in final_answers + waits
          failed_when: may_reboot.rc not in final_answers + waits
          vars:
            waits: "{{ [reboot_is.waiting, reboot_is.for_servers_wait] }}"
          retries: "{{ tries }}"
          delay: "{{ short_pause }}"
          changed_when: false

        - name: Ask whether a reboot changes what runs
          ansible.builtin.command: trialboot next --json --exit-code
          register: following
          changed_when: false
          failed_when: following.rc not in [0, 1]

        - name: Look for a package's request for a reboot, and for the play's own
          ansible.builtin.stat:
            path: "{{ item }}"
          loop: ["{{ reboot_request }}", "{{ reboot_note }}"]
          register: requests
          when: drains | bool

        - name: Decide whether the node needs a reboot
          ansible.builtin.set_fact:
            # An update that waits for its turn is armed, and does not change the next boot yet.
            reboots: >-
              {{ following.rc == 1 or (following.stdout | from_json).phase == 'armed'
              or (drains | bool and requests.results | selectattr('stat.exists') | list != []) }}

        - name: Wait for other nodes
          when: reboots | default(false) and may_reboot.rc not in final_answers
          block:
            - name: Say what the reboot waits for
              ansible.builtin.debug:
                msg: "{{ inventory_hostname }} waits with its reboot: {{ may_reboot.stdout.split()[1:] | join(' ') }}"

            - name: Wait a little, before a drained node takes pods again
              ansible.builtin.command: trialboot may-reboot --no-reserve --wait {{ tries | int * short_pause }}s
              register: soon
              changed_when: false
              failed_when: false
              when: drains | bool and is_touched

            - name: Do not leave the node out of service for hours
              when: soon.rc | default(1) != 0
              block:
                - &return_to_service
                  name: Return the node to service
                  when:
                    - drains | bool and node_object.stdout_lines | default([]) | length == 1
                    - is_sound | bool or not (is_touched or was_cordoned | bool)
                  delegate_to: localhost
                  become: false
                  tags: always
                  block:
                    - name: Find out whether the cordon is this play's
                      ansible.builtin.command: >-
                        {{ kubectl_command }} get node {{ node_in_cluster }} --show-managed-fields --output
                        'jsonpath={.metadata.managedFields[?(@.manager=="{{ cordon_owner }}")].manager}
                        {.spec.unschedulable}'
                      register: own_cordon
                      until: own_cordon.rc == 0
                      retries: "{{ tries }}"
                      delay: "{{ short_pause }}"
                      changed_when: false

                    - name: Uncordon the node
                      ansible.builtin.command: "{{ kubectl_command }} uncordon {{ node_in_cluster }}"
                      changed_when: true
                      when: cordon_owner in own_cordon.stdout

            - name: Wait for this node's turn to reboot
              ansible.builtin.command: *ask
              register: waited
              until: waited.rc in final_answers
              failed_when: waited.rc not in final_answers
              retries: "{{ longest_wait }}"
              delay: "{{ long_pause }}"
              changed_when: false

        - name: Act on the answer
          when: reboots
          vars:
            answer: "{{ may_reboot if waited is skipped else waited }}"
          block:
            - name: Stop if the update has failed on another node
              ansible.builtin.assert:
                that: answer.rc != reboot_is.stopped
                fail_msg: "{{ inventory_hostname }} must not reboot: {{ answer.stdout.split()[1:] | join(' ') }}"
                quiet: true

            - name: Say why the node is not rebooted now
              ansible.builtin.debug:
                msg: "{{ inventory_hostname }} is not rebooted now: {{ answer.stdout.split()[1:] | join(' ') }}"
              when: answer.rc != reboot_is.safe

            - name: Reboot the node
              when: answer.rc == reboot_is.safe
              block:
                - *await_other_servers
                - *drain

                # The drain may have moved pods to a node that has to run them for a while first.
                - name: Take this node's turn to reboot
                  ansible.builtin.command: trialboot may-reboot --detailed
                  register: turn
                  until: turn.rc in final_answers
                  retries: "{{ longest_wait if drains | bool else tries }}"
                  delay: "{{ long_pause if drains | bool else short_pause }}"
                  changed_when: false

                - *touch

                - name: Reboot, and wait for the verdict and for any rollback
                  ansible.builtin.reboot:
                    reboot_command: "{{ reboot_command | default(omit) }}"
                    # This is repeated until it succeeds, also across the reboot of a rollback.
                    test_command: >-
                      timeout 30 trialboot status --watch --short --exit-code; test $? -le 2 && {
                      trialboot may-reboot --no-reserve --detailed; code=$?;
                      test $code -ne {{ reboot_is.on_trial }} && test $code -lt 70; }
                    reboot_timeout: 3600
                  register: rebooted

        - *await_verdict

        - name: Stop if the update has not passed
          ansible.builtin.assert:
            that: state.phase == 'steady'
            fail_msg: "{{ inventory_hostname }} after its reboot: {{ state.meaning }}"
            quiet: true
          when: rebooted is not skipped

        - name: Stop if the node is not sound, or has rolled back
          ansible.builtin.assert:
            that: is_sound | bool and state.phase in ['steady', 'armed']
            fail_msg: >-
              {{ inventory_hostname }} has the verdict {{ (state.verdict or {}).get('outcome') }},
              in the phase {{ state.phase }}. The cause follows.
            quiet: true
          tags: always

        - *return_to_service

        # If a cluster did not record the owner, the play would otherwise leave all nodes drained.
        - name: Leave somebody else's cordon, and stop if it is a new one
          ansible.builtin.assert:
            that: was_cordoned | bool
            success_msg: &foreign "{{ inventory_hostname }} stays cordoned, because that cordon is not this play's."
            fail_msg: *foreign
          when: drains | bool and own_cordon.stdout | trim == 'true'
          tags: always

        - name: Check traffic into the node again
          when: url | default('') != ''
          tags: always
          block:
            - name: Find out whether the URL has answered before, also in an earlier run
              ansible.builtin.stat:
                path: "{{ url_note }}"
              register: noted

            - name: Say that the URL shows nothing
              ansible.builtin.debug:
                msg: "{{ url }} did not answer before the upgrade, so traffic into the node is not checked."
              when: noted.stat.checksum | default('') != url | hash('sha256') | hash('sha1')

            - name: Wait until the node's URL answers again
              ansible.builtin.uri: *request
              delegate_to: localhost
              become: false
              register: last_answer
              until: 0 < last_answer.status | default(0) < 500
              failed_when: not 0 < last_answer.status | default(0) < 500
              retries: "{{ tries }}"
              delay: "{{ short_pause }}"
              when: noted.stat.checksum | default('') == url | hash('sha256') | hash('sha1')

            - name: Forget that it has answered
              ansible.builtin.file:
                path: "{{ url_note }}"
                state: absent
              changed_when: false

        - name: Note whether the node is done
          ansible.builtin.group_by:
            key: trialboot_done
          changed_when: false
          when: >-
            not reboots | default(false)
            or (may_reboot if waited is skipped else waited).rc != reboot_is.for_servers_wait
          tags: always

      rescue:
        - name: Stop at this node
          tags: always
          vars:
            is_unreached: "{{ last_answer | default({}) is failed }}"
          block:
            - name: Read where the node stands
              ansible.builtin.command: timeout 60 trialboot status --watch --json --exit-code
              register: status
              changed_when: false
              failed_when: false

            - name: Return a sound node to service
              when: not is_unreached | bool
              block:
                - *return_to_service

            - name: Keep pods off a node that traffic does not reach
              when: drains | bool and is_unreached | bool
              delegate_to: localhost
              become: false
              block:
                - *cordon

            - name: Ask trialboot why
              ansible.builtin.command: trialboot why
              register: why
              changed_when: false
              failed_when: false

            - name: Print what 'trialboot why' says there
              ansible.builtin.debug:
                msg: "{{ why.stdout_lines | default([]) + why.stderr_lines | default([]) }}"

            - name: End with an error
              ansible.builtin.fail:
                msg: >-
                  The play has stopped at {{ inventory_hostname }}, in the step "{{ ansible_failed_task.name }}".
                  {% if is_unreached | bool %}{{ url }} answered before, and no longer does. The node's own
                  checks cannot see that. If it is no fault, delete {{ url_note }} on the node.
                  {% endif %}{% if drains | bool and (is_unreached | bool or (is_touched | default(false)
                  and not is_sound | bool)) %}The node stays cordoned.
                  {% endif %}Once that is resolved, run the play again.

- name: Upgrade control plane nodes
  hosts: "{{ [nodes | default('nodes'), '&trialboot_servers'] | flatten }}"
  serial: 1
  max_fail_percentage: 0
  become: true
  gather_facts: false
  vars: *shared
  tasks: *upgrade

# They come last, because one of them may wait for a server that follows it in the inventory.
- name: Reboot the control plane nodes that wait until the update has run for a day
  hosts: "{{ [nodes | default('nodes'), '!trialboot_done'] | flatten }}"
  serial: 1
  max_fail_percentage: 0
  become: true
  gather_facts: false
  vars: *shared
  pre_tasks:
    - name: Ask until when this node waits
      ansible.builtin.command: trialboot status --json
      register: waiting
      changed_when: false

    - name: Remember that this node has had its upgrade
      ansible.builtin.set_fact:
        is_put_off: true
        wait_ends: "{{ ((waiting.stdout | from_json).fleet or {}).get('waits_until') or 'now' }}"

    - name: Say when it may reboot
      ansible.builtin.debug:
        msg: >-
          {{ inventory_hostname }} has its packages, and should get its turn to reboot from {{ wait_ends }}.
          {{ 'The play waits for that.' if wait_for_servers | default(true) | bool else 'Run the play again then.' }}

    - name: Leave it to that run
      ansible.builtin.meta: end_host
      when: not wait_for_servers | default(true) | bool
  tasks: *upgrade
