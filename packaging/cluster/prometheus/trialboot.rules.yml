# Alert rules for Prometheus 2.26 and newer. What each alert means and what to do:
# /usr/share/doc/trialboot/alerts.md.
#
# The labels cluster, job and instance together identify a node. The factors `trialboot_info` and
# `trialboot_boot_set_info` are 1: they only add a kernel's label to the alert. If a node reports no
# such boot set, `or ... trialboot_info` lets the alert fire without that label.

groups:
  - name: trialboot-trials
    rules:
      # A rollback that gets a second trial needs nobody. If the rest of the update is armed, a reboot
      # ends the alert, so it must not pause kured.
      - alert: TrialbootRecovered
        expr: |
          (
            (
              trialboot_phase{phase="recovered"} == 1
              or on (cluster, job, instance) (
                label_replace(trialboot_rolled_back == 1, "phase", "recovered", "", "")
              )
            )
            unless on (cluster, job, instance) trialboot_second_trial_pending == 1
            unless on (cluster, job, instance) (
              trialboot_boot_set_info{state="candidate"}
              and on (cluster, job, instance, release) trialboot_boot_set_info{state="unproven"}
            )
          )
          * on (cluster, job, instance) group_left (running) trialboot_info
          * on (cluster, job, instance) group_left (release) (
              trialboot_boot_set_info{state="candidate"} or on (cluster, job, instance) trialboot_info
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} rolled back to kernel {{ $labels.running }} by itself"
          description: >-
            A trial of kernel {{ or $labels.release "(not known)" }} failed on {{ $labels.instance }}.
            The node rebooted into {{ $labels.running }}, its checks have passed, and it accepts pods
            again. The failed update is not tried again until its cause may be fixed.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootrecovered

      - alert: TrialbootUnproven
        expr: |
          (
            trialboot_boot_set_info{state="candidate"}
            and on (cluster, job, instance, release) trialboot_boot_set_info{state="unproven"}
            and on (cluster, job, instance) trialboot_phase{phase="recovered"} == 1
            unless on (cluster, job, instance) trialboot_second_trial_pending == 1
          )
          * on (cluster, job, instance) group_left (running) trialboot_info
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} rolled back, but kernel {{ $labels.release }} is not blamed"
          description: >-
            {{ $labels.instance }} rolled back to kernel {{ $labels.running }}, and had the same fault
            there. Kernel {{ $labels.release }} has neither passed nor failed. The node accepts pods,
            and does not try the update again by itself. Fix the fault that 'trialboot why' names
            there, and then run 'trialboot retry'.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootunproven

      - alert: TrialbootReleaseFails
        expr: |
          count by (cluster, release) (
            trialboot_boot_set_info{state="candidate"}
            unless on (cluster, job, instance, release) trialboot_boot_set_info{state="unproven"}
            and on (cluster, job, instance)
            trialboot_phase{phase=~"condemned|recovered|stranded"} == 1
            unless on (cluster, job, instance, release) trialboot_boot_set_info{state="in_doubt"}
          ) >= 2
        labels:
          severity: critical
        annotations:
          summary: "Kernel {{ $labels.release }} failed its trial on {{ $value }} nodes"
          description: >-
            {{ $value }} nodes failed their checks with kernel {{ $labels.release }}.
            If their reasons agree, take it back with 'kubectl trialboot recall'. Without a rollout
            board, stop your reboots, because each further node would try it too.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootreleasefails

      - alert: TrialbootCrashOnProbation
        expr: |
          (trialboot_probation_crashes > 0)
          * on (cluster, job, instance) group_left (known_good) trialboot_info
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has crashed on a newly accepted kernel"
          description: >-
            Kernel {{ $labels.known_good }} passed its trial on {{ $labels.instance }}, and has since
            panicked or been reset by the watchdog. If it keeps crashing, the node rolls back to its
            previous known-good, without a drain.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootcrashonprobation

      - alert: TrialbootStranded
        expr: |
          (trialboot_phase{phase="stranded"} == 1)
          * on (cluster, job, instance) group_left (running) trialboot_info
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no working fallback left"
          description: >-
            A trial failed on {{ $labels.instance }}, and the known-good failed too, is damaged or did
            not boot. The node runs kernel {{ $labels.running }} and stays cordoned. trialboot does not
            reboot it again.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootstranded

      # A verdict takes 20 minutes at most, even while a pull or a build goes on.
      - alert: TrialbootTrialOverdue
        expr: |
          (
            trialboot_phase{phase=~"trial|condemned"} == 1
            unless on (cluster, job, instance) trialboot_verdict{outcome="unsure"} == 1
          )
          * on (cluster, job, instance) group_left (running) trialboot_info
        for: 30m
        labels:
          severity: critical
        annotations:
          summary: "The trial on {{ $labels.instance }} is overdue"
          description: >-
            {{ $labels.instance }} runs kernel {{ $labels.running }} and has been in phase
            {{ $labels.phase }} for 30 minutes. It is cordoned. Its verdict, or its reboot into the
            known-good, is overdue.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialboottrialoverdue

      # An unsure node is judged again every ten minutes.
      - alert: TrialbootUnsure
        expr: |
          (trialboot_verdict{outcome="unsure"} == 1)
          * on (cluster, job, instance) group_left (running) trialboot_info
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "trialboot cannot tell whether {{ $labels.instance }} works"
          description: >-
            For 30 minutes the verdict on {{ $labels.instance }} with kernel {{ $labels.running }}
            has been 'unsure', and 'trialboot verify' there says why. If this boot is a trial, the
            node stays up and cordoned.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootunsure

      # A known loss leaves the verdict sound. It gets the same labels, so that its alert has no gap.
      - record: instance:trialboot_worse_at_rest
        expr: |
          (
            trialboot_verdict{outcome="worse"} == 1
            or label_replace(trialboot_known_losses > 0, "outcome", "worse", "", "")
          )
          and on (cluster, job, instance) trialboot_phase{phase=~"steady|armed|recovered"} == 1

      - record: instance:trialboot_stays_worse
        expr: |
          (instance:trialboot_worse_at_rest and instance:trialboot_worse_at_rest offset 5m)
          * on (cluster, job, instance) group_left (running) trialboot_info

      - record: instance:trialboot_node_works
        expr: trialboot_node_broken == 0 and on (cluster, job, instance) trialboot_work_failing == 0

      # The two forms have no `for`, so that one can replace the other without a gap.
      - alert: TrialbootNetworkWorse
        expr: instance:trialboot_stays_worse unless on (cluster, job, instance) instance:trialboot_node_works
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is worse than on its last good boot, and may be down"
          description: >-
            {{ $labels.instance }} runs kernel {{ $labels.running }} and is not in a trial, but has
            lost something that its pods need. 'trialboot why' there names the fault, and the
            packages that have changed.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootnetworkworse

      - alert: TrialbootNetworkWorse
        expr: instance:trialboot_stays_worse and on (cluster, job, instance) instance:trialboot_node_works
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is worse than on its last good boot"
          description: >-
            {{ $labels.instance }} runs kernel {{ $labels.running }}, and has lost something that it
            had on the last good boot. Nothing shows that this stops its work, or the cause may lie
            outside the node. 'trialboot status' there names the loss, and 'trialboot why' any
            packages that have changed.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootnetworkworse

      # After a failed soak the verdict may be sound. A recalled node may wait for its window while
      # it is sound, and so may one after a power cut. kured uncordons a node between two drains.
      - record: instance:trialboot_rollback_stuck
        expr: |
          group by (cluster, job, instance) (
            trialboot_return_pending{reason="unwell"} == 1
            unless on (cluster, job, instance) (
              trialboot_return_after_reset == 1
              and on (cluster, job, instance) trialboot_verdict{outcome="sound"} == 1
            )
            or
            trialboot_return_pending == 1
            and on (cluster, job, instance) max_over_time(trialboot_node_cordoned[15m]) == 1
            or
            trialboot_return_pending == 1 and trialboot_return_pending offset 30m == 1
            and on (cluster, job, instance) trialboot_verdict{outcome=~"worse|unsure"} == 1
          )
          * on (cluster, job, instance) group_left (running) trialboot_info

      - alert: TrialbootRollbackOverdue
        expr: instance:trialboot_rollback_stuck
        for: 30m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has waited 30 minutes for the reboot that rolls it back"
          description: >-
            {{ $labels.instance }} still runs the failed or recalled update with kernel
            {{ $labels.running }}. Drain the node, and reboot it when 'trialboot may-reboot' there
            agrees. If a PodDisruptionBudget blocks the drain, 'kubectl trialboot status' names it,
            with the next step.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootrollbackoverdue

      # A node reads a cordon that is not its own once an hour, so this waits for the third reading.
      # The nodes that are left out keep their cordon on purpose, and have other alerts.
      - alert: TrialbootCordonLeft
        expr: |
          (
            trialboot_node_cordoned == 1
            unless on (cluster, job, instance) (
              trialboot_phase{phase=~"trial|condemned|stranded"} == 1
              or trialboot_node_broken == 1
              or trialboot_return_pending == 1
            )
          )
          * on (cluster, job, instance) group_left (running) trialboot_info
        for: 130m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is still cordoned"
          description: >-
            {{ $labels.instance }} (kernel {{ $labels.running }}) has been cordoned for two hours,
            although it is neither on trial nor broken. 'trialboot status' there says whose cordon
            it is. Find out why it was set before you run 'kubectl uncordon': the upgrade play also
            leaves a node cordoned on purpose, for example if traffic no longer reaches it.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootcordonleft

  - name: trialboot-next-boot
    rules:
      # The reason is no label, because each change of it would end the alert and begin another.
      - alert: TrialbootNodeBehind
        expr: |
          (time() - trialboot_update_pending_since_timestamp_seconds > 13 * 86400 + 3600)
          * on (cluster, job, instance) group_left (running) trialboot_info
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has an update that it does not run"
          description: >-
            {{ $labels.instance }} still runs kernel {{ $labels.running }}, and has had an update for
            {{ $value | humanizeDuration }}. Reason:
            {{ range printf "trialboot_update_pending_info{cluster=%q,job=%q,instance=%q}"
            $labels.cluster $labels.job $labels.instance | query }}{{ .Labels.reason }}{{ end }}.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootnodebehind

      # trialboot repairs most damage by itself, and a package run may cause it for some minutes.
      - alert: TrialbootKnownGoodDamaged
        expr: |
          (trialboot_known_good_whole == 0)
          * on (cluster, job, instance) group_left (running, known_good) trialboot_info
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "The known-good of {{ $labels.instance }} is damaged on disk"
          description: >-
            {{ $labels.instance }} runs kernel {{ $labels.running }}. Files of its known-good, kernel
            {{ $labels.known_good }}, are missing or changed, and could not be repaired. The next
            boot may fail. Do not reboot the node until you have checked it.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootknowngooddamaged

      - alert: TrialbootNoKnownGood
        expr: |
          (trialboot_known_good_pinned == 0)
          * on (cluster, job, instance) group_left (running) trialboot_info{mode="armed"}
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is armed but has no known-good to roll back to"
          description: >-
            {{ $labels.instance }} runs kernel {{ $labels.running }}. The boot loader's default is not
            a kept known-good, so the next reboot is not a trial and cannot be rolled back.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootnoknowngood

      - alert: TrialbootNextBootUnknown
        expr: |
          (trialboot_next_boot_unknown == 1)
          * on (cluster, job, instance) group_left (running, known_good) trialboot_info
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "trialboot cannot determine what {{ $labels.instance }} would boot next"
          description: >-
            {{ $labels.instance }} runs kernel {{ $labels.running }} and stays on its known-good,
            {{ $labels.known_good }}, whatever is installed. After a day trialboot gives the boot
            loader back to the host, if the phase is steady and no update is recorded as failed.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootnextbootunknown

      - alert: TrialbootBootSetRefused
        expr: |
          (trialboot_candidate_refused == 1)
          * on (cluster, job, instance) group_left (running) trialboot_info
          * on (cluster, job, instance) group_left (release) (
              trialboot_boot_set_info{state="refused"} or on (cluster, job, instance) trialboot_info
          )
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not try the installed update"
          description: >-
            {{ $labels.instance }} runs kernel {{ $labels.running }}. The installed update with
            kernel {{ or $labels.release "(not known)" }} is not tried, because it lacks something that
            this node needs or because the node cannot try it. In observe mode it boots anyway.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootbootsetrefused

      - alert: TrialbootBootSpaceLow
        expr: |
          (trialboot_boot_space_shortfall_bytes > 0)
          * on (cluster, job, instance) group_left (running) trialboot_info
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "/boot on {{ $labels.instance }} has no room for the next kernel update"
          description: >-
            Beside the files that trialboot keeps, /boot on {{ $labels.instance }} (kernel
            {{ $labels.running }}) lacks {{ $value | humanize1024 }}B, so the next package run may
            fail. 'trialboot doctor' on the node says how to make room.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootbootspacelow

      - alert: TrialbootPackageRunFailed
        expr: |
          (trialboot_last_package_transaction{state=~"failed|interrupted"} == 1)
          * on (cluster, job, instance) group_left (running) trialboot_info
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The last package run on {{ $labels.instance }} failed or was interrupted"
          description: >-
            The last package run on {{ $labels.instance }}, which runs kernel {{ $labels.running }},
            has the state {{ $labels.state }}. Packages that the next boot needs may be half installed.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootpackagerunfailed

  - name: trialboot-itself
    rules:
      # trialbootd removes trialboot_may_reboot from the metrics page when it exits. While it runs,
      # the page is written at least every 20 minutes.
      - alert: TrialbootDaemonDead
        expr: |
          trialboot_info unless on (cluster, job, instance) trialboot_may_reboot
          or
          trialboot_info and on (cluster, job, instance)
            time() - trialboot_rendered_timestamp_seconds > 3600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "trialbootd is not running on {{ $labels.instance }}"
          description: >-
            {{ $labels.instance }} still serves an old metrics page (kernel {{ $labels.running }}). All
            other metrics of this node are stale. It is not judged, and a trial does not pass.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootdaemondead

      # A package run that waits at a prompt is no error, but the node can never reboot.
      - alert: TrialbootTrouble
        expr: |
          (trialboot_reboot_hold{hold=~"busy|drill"} == 1)
          * on (cluster, job, instance) group_left (running) trialboot_info
          unless on (cluster, job, instance) trialboot_trouble > 0
        for: 6h
        labels:
          severity: warning
          reason: hold  # promtool takes two rules with the same name and labels for a mistake
        annotations:
          summary: "A package run or a drill does not end on {{ $labels.instance }}"
          description: >-
            For six hours {{ $labels.instance }} (kernel {{ $labels.running }}) has not been allowed
            to reboot. 'trialboot may-reboot --no-reserve' on that node says what it waits for.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialboottrouble

      - alert: TrialbootTrouble
        expr: |
          (
            trialboot_trouble > 0
            unless on (cluster, job, instance) trialboot_known_good_whole == 0
          )
          * on (cluster, job, instance) group_left (running) trialboot_info
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "trialboot cannot do its work on {{ $labels.instance }}"
          description: >-
            Something has been failing on {{ $labels.instance }} (kernel {{ $labels.running }}) for 30
            minutes: a worker fails, a record cannot be written, or the API server does not accept the
            node's state.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialboottrouble

      # Pods that come and go can leave a check undecided for some hours.
      - alert: TrialbootNotTried
        expr: |
          count by (cluster, check, running) (
            (
              trialboot_check_undecided == 1
              and on (cluster, job, instance) trialboot_verdict{outcome="sound"} == 1
            )
            * on (cluster, job, instance) group_left (running) trialboot_info
          )
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "The check {{ $labels.check }} is incomplete on {{ $value }} nodes"
          description: >-
            For a day, the boots of {{ $value }} nodes with kernel {{ $labels.running }} have
            passed although the check {{ $labels.check }} could not try everything that it
            should. If a new kernel breaks an untried part, that may go unnoticed.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootnottried

  # These rules read hours or days of samples, so they are evaluated less often. No group may
  # take five minutes: a query such as the dashboard's finds a firing alert only for so long.
  - name: trialboot-gone
    interval: 4m
    rules:
      # Large servers take more than ten minutes to start.
      - alert: TrialbootNotBack
        expr: |
          up == 0
          and on (cluster, job, instance) (
            last_over_time(trialboot_phase{phase=~"armed|trial|condemned"}[6h]) == 1
            or last_over_time(trialboot_rolled_back[6h]) * last_over_time(trialboot_reboot_pending[6h]) == 1
          )
        for: 20m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has not come back from a trial"
          description: >-
            {{ $labels.instance }} went down for a trial or during one, and has not answered for 20
            minutes. If the new kernel hangs, a reset boots the known-good. Candidate kernels in the
            last six hours:
            {{ range printf "last_over_time(trialboot_boot_set_info{state='candidate',cluster=%q,job=%q,instance=%q}[6h])"
            $labels.cluster $labels.job $labels.instance | query }}{{ .Labels.release }} {{ end }}
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootnotback

      - alert: TrialbootGone
        expr: |
          (
            up{job=~".*trialboot.*"} == 0
            or
            up == 0 and on (cluster, job) trialboot_info
          )
          unless on (cluster, job, instance) (
            last_over_time(trialboot_phase{phase=~"armed|trial|condemned"}[6h]) == 1
            or last_over_time(trialboot_rolled_back[6h]) * last_over_time(trialboot_reboot_pending[6h]) == 1
          )
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not serve trialboot's metrics"
          description: >-
            {{ $labels.instance }} has not answered for 20 minutes. Either the node is down, trialboot
            is not installed, or trialboot has not started since the last boot.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootgone

  # For nodes that ask the rollout board before they try a change. All waiting nodes report the same,
  # so the first two alerts fire per cluster, not per node.
  - name: trialboot-fleet
    interval: 4m
    rules:
      - alert: TrialbootFleetStopped
        expr: |
          count by (cluster, release) (
            trialboot_boot_set_info{state="candidate"}
            and on (cluster, job, instance) trialboot_fleet{answer="failed"} == 1
          )
        labels:
          severity: warning
        annotations:
          summary: "The rollout of an update with kernel {{ $labels.release }} has stopped"
          description: >-
            {{ $value }} nodes do not try the installed update with kernel {{ $labels.release }},
            because its trial failed on another node. They stay on their known-good.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootfleetstopped

      # The applications are no labels, because each change of them would begin another alert.
      - alert: TrialbootUpdateHeld
        expr: |
          (trialboot_soak_failing == 1)
          * on (cluster, job, instance) group_left (running) trialboot_info
          unless on (cluster, job, instance) instance:trialboot_rollback_stuck
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Applications fail on {{ $labels.instance }}, so no healthy node gets its update"
          description: >-
            {{ $labels.instance }} (kernel {{ $labels.running }}) has an update of its kernel or its
            packages. Failing there: {{ range $i, $one := printf
            "trialboot_failing_application_info{cluster=%q,job=%q,instance=%q}"
            $labels.cluster $labels.job $labels.instance | query | sortByLabel "application"
            }}{{ if $i }}, {{ end }}{{ $one.Labels.application }}{{ else }}see 'trialboot status' on
            that node{{ end }}. Find out first whether the update is to blame, because each of these
            steps lets it go on: repair or remove the application, add 'application: NAMESPACE/NAME'
            to 'ignore' in /etc/trialboot/contract.toml, or run 'trialboot retry' on that node.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootupdateheld

      - alert: TrialbootApplicationFails
        expr: |
          trialboot_failing_application_info
          * on (cluster, job, instance) group_left (running) trialboot_info
          unless on (cluster, job, instance) trialboot_soak_failing == 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} fails on {{ $labels.instance }}"
          description: >-
            {{ $labels.application }} has worked before, and fails on {{ $labels.instance }} (kernel
            {{ $labels.running }}). It holds no update, because it also fails without one, or
            because somebody has run 'trialboot retry'. An update may still be what keeps it from
            recovering. Repair it. If nobody will, add
            'application: {{ $labels.application }}' to 'ignore' in /etc/trialboot/contract.toml.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootapplicationfails

      - alert: TrialbootFleetSilent
        expr: |
          max by (cluster, release) (
            trialboot_boot_set_info{state="candidate"}
            * on (cluster, job, instance) group_left () trialboot_fleet_silent_seconds
          ) > 3600
        labels:
          severity: warning
        annotations:
          summary: "A node that is trying kernel {{ $labels.release }} has not reported a result"
          description: >-
            A node began to try an update with kernel {{ $labels.release }}
            {{ $value | humanizeDuration }} ago. It may have hung, or be gone. The other nodes wait
            until it reports a result. Look at its console. Delete its Node only if the machine is
            gone for good.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootfleetsilent

      - alert: TrialbootRebootsHeld
        expr: |
          count by (cluster) (trialboot_reboot_held == 1)
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Healthy nodes do not reboot, because other nodes are broken"
          description: >-
            Nodes have come up broken, or have not come back from a reboot, and the budget has no
            room for another. {{ $value }} healthy nodes wait. 'kubectl trialboot status' names the
            nodes to repair.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootrebootsheld

      # The value is the start of the longest wait. A node whose whole upgrade waits exports no start.
      - alert: TrialbootPackageStopped
        expr: |
          (
            min by (cluster, package) (trialboot_package_left_out_timestamp_seconds{reason!="freed"})
            or
            0 * count by (cluster, package) (trialboot_package_wait{reason="failed"})
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Nodes do not install or boot the new version of {{ $labels.package }}"
          description: >-
            That version, or one that it needs, has failed on a node.
            {{ if gt $value 0.0 }}It has waited since {{ $value | humanizeTimestamp }}. {{ end }}'kubectl
            trialboot status' names the nodes and the step that fits: 'trialboot accept' on the failed
            node if that node works and its loss is harmless, or a retry once a newer version of a
            suspect fixes the fault.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootpackagestopped

      - alert: TrialbootPackageWaits
        expr: |
          count by (cluster, what, package) (trialboot_package_wait{reason="turn"})
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.what }} for {{ $labels.package }} has waited a day for its turn"
          description: >-
            {{ $value }} nodes still wait. 'trialboot status' on one of them says for whom, and
            'kubectl trialboot status' names the nodes that use the budget.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootpackagewaits

      # A stopped version has its own alert, which names the package.
      - alert: TrialbootUpgradeSkipped
        expr: |
          count by (cluster) (
            trialboot_upgrade_skipped == 1
            unless on (cluster, job, instance) trialboot_package_wait{what="upgrade", reason="failed"}
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Nodes have skipped their automatic upgrade"
          description: >-
            {{ $value }} nodes got no turn, or could not ask for one, so they have no new security
            updates. The metric trialboot_upgrade_skipped names them, and 'trialboot status' on one of
            them says why.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootupgradeskipped

      # The rebuild of a large volume takes hours. A rollout that goes on has one after each reboot,
      # and nodes that share a volume wait for each other's upgrades.
      - alert: TrialbootRebootWaitsForStorage
        expr: |
          count by (cluster) (trialboot_reboot_hold{hold="storage"} == 1)
          unless on (cluster) changes(trialboot_boot_duration_seconds[1h]) > 0
          unless on (cluster) changes(trialboot_package_transactions_total[1h]) > 0
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "Nodes neither reboot nor upgrade, because they wait for Longhorn"
          description: >-
            For six hours a volume has lacked a replica, or reading the volumes has failed, and
            {{ $value }} nodes wait. 'trialboot may-reboot --no-reserve' on such a node names the
            volume and the node that lacks the replica, or says what fails.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootrebootwaitsforstorage

      # max_over_time bridges the minutes without an answer after a reboot: the week keeps counting.
      - alert: TrialbootFleetWaits
        expr: |
          max by (cluster, job, instance) (
            max_over_time(trialboot_fleet{answer=~"wait|away"}[1h])
          ) == 1
          unless on (cluster, job, instance) trialboot_fleet{answer=~"go|failed|off"} == 1
        for: 7d
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has waited for its turn for a week"
          description: >-
            The update installed on {{ $labels.instance }} has not been tried for seven days, because
            other nodes go first or the rollout board is unreachable. The node still runs kernel
            {{ range printf "trialboot_info{cluster=%q,job=%q,instance=%q}"
            $labels.cluster $labels.job $labels.instance | query }}{{ .Labels.running }}{{ end }}.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootfleetwaits

  - name: trialboot-protection
    interval: 4m
    rules:
      - alert: TrialbootProtectionLowered
        expr: |
          (
            trialboot_protection{level="none"} == 1
            or
            trialboot_protection{level="userspace-only"} == 1 and on (cluster, job, instance)
              max_over_time(trialboot_protection{level=~"full|panic-only"}[1w:1h]) == 1
            or
            trialboot_protection{level="panic-only"} == 1 and on (cluster, job, instance)
              max_over_time(trialboot_protection{level="full"}[1w:1h]) == 1
          )
          * on (cluster, job, instance) group_left (running) trialboot_info{mode="armed"}
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The protection of {{ $labels.instance }} is only {{ $labels.level }}"
          description: >-
            {{ $labels.instance }} (kernel {{ $labels.running }}) is armed, and its protection is
            {{ $labels.level }}. The alert fires if the level is none, or was higher in the last week.
            A panic or a hang in a trial may need a manual reset.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootprotectionlowered
