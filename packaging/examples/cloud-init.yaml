#cloud-config
# Installs trialboot on a Debian or Ubuntu node at its first boot, sets it up and arms it. Nothing is
# rebooted. Replace REPOSITORY with the URL of the folder that «make dist KEY=...» has made, and
# PUBLIC_KEY with the lines of its trialboot.asc, indented alike.
write_files:
  - path: /etc/apt/keyrings/trialboot.asc
    content: |
      PUBLIC_KEY
  - path: /etc/apt/sources.list.d/trialboot.list
    content: |
      deb [signed-by=/etc/apt/keyrings/trialboot.asc] REPOSITORY ./
  - path: /etc/trialboot/trialboot.d/50-fleet.toml
    content: |
      # The settings that all nodes share: see trialboot.toml(5).
      [verify]
      units = []

package_update: true
packages:
  - trialboot

runcmd:
  # Keep this line last, after the node has joined its cluster: cloud-init reports only a failure of
  # the last command.
  - trialboot config --check && trialboot arm
