apiVersion: v2
name: trialboot
description: The rollout board of trialboot, with its alerts, scrape configuration and dashboard
type: application
version: 0.12.0
appVersion: 0.12.0
kubeVersion: ">=1.30.0-0"
