# The rollout board of a fleet. With it, the nodes of this cluster try a changed boot one after the
# other, and a candidate that fails on one node is not tried by the next.
#
# Apply it once in each cluster, with the rights of an administrator. It starts no pod.
# The Helm chart has the same objects, and a test pod: use one of the two.
#
# To turn it off, delete only the ConfigMap: 30 minutes later each node decides for itself again.
#   kubectl -n trialboot-system delete configmap trialboot-fleet
# Without the Role, nodes could not see that the board is gone, and would try no candidate at all.
#
# Before Kubernetes 1.30 there is no ValidatingAdmissionPolicy: kubectl reports an error for the last
# two objects and applies the others. The board works, but any node could then write for others.

apiVersion: v1
kind: Namespace
metadata:
  name: trialboot-system
---
# The board. Each node that tries a candidate, or has a result, writes an entry: node.NAME.
#
# There are no settings in this file, so that applying it again changes none. To change one:
#   kubectl -n trialboot-system patch configmap trialboot-fleet --type=merge -p '{"data":{"gate":"open"}}'
#
# How many nodes may be at risk at once: a number, or a share of all Nodes. 0 starts no trial.
#budget: 10%
#
# How long an update must have run on some node before most servers get it.
#servers_wait: 1d
#
# How long a node runs an update or a new package in service before its success counts, such as 90s,
# 1h30m or 2d. 0 skips the soak.
#soak: 30m
#
# With asks, nodes take turns. With closed, the rollout is paused. With open, all nodes may try an
# update at once, for an urgent fix.
#gate: asks
#
# How many failed nodes stop an update that has succeeded on 16 nodes of a node group. Set 3 above
# 100 nodes, where hardware fails now and then.
#failures: 1
#
# The nodes that try an update or a package first, as names or patterns, such as "worker-1, canary-*".
#first:
#
# The updates that all nodes give up, which 'kubectl trialboot recall' writes.
#recall:
apiVersion: v1
kind: ConfigMap
metadata:
  name: trialboot-fleet
  namespace: trialboot-system
  # A pause, a recall and the nodes' entries are not in Git: Flux and Argo CD must leave them.
  annotations:
    kustomize.toolkit.fluxcd.io/ssa: merge
    argocd.argoproj.io/sync-options: Replace=false
# Without this table, 'kubectl apply' would delete all entries if an earlier file had settings.
data: {}
---
# Nodes may read and change the board, with their kubelet's credential. They cannot create or
# delete it.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: trialboot-fleet
  namespace: trialboot-system
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [trialboot-fleet]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: trialboot-fleet
  namespace: trialboot-system
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:nodes
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: trialboot-fleet
---
# Nodes may read each other's Node, to see that a control plane node is down or that a node was
# deleted. The board works without this right, but notices neither.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: trialboot-fleet
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: trialboot-fleet
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:nodes
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: trialboot-fleet
---
# Nodes may list disruption budgets, to name the one that blocks their drain. Without this right a
# node names only the pods that stay.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: trialboot-disruption-budgets
rules:
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: trialboot-disruption-budgets
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:nodes
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: trialboot-disruption-budgets
---
# Nodes may list Longhorn's objects, so that a reboot waits while a volume lacks a replica. Without
# this right it does not wait. A node that does not run Longhorn never uses it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: trialboot-longhorn
rules:
  - apiGroups: [longhorn.io]
    resources: [nodes, replicas, volumes]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: trialboot-longhorn
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:nodes
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: trialboot-longhorn
---
# A Role cannot express "only your own entry", but this policy can: a compromised node can write its
# own entry, but not those of others, and cannot change a setting. It does not apply to people.
# Nodes also remove the successes of deleted Nodes. The policy cannot see which Nodes exist, so it
# protects each entry that reports a trial, an upgrade, a failure or an unhealthy node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: trialboot-fleet
spec:
  failurePolicy: Fail
  # The defaults are written out, or Helm 4 would see a conflict when it takes this object over.
  matchConstraints:
    matchPolicy: Equivalent
    objectSelector: {}
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: trialboot-system
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [configmaps]
        scope: "*"
  matchConditions:
    - name: by-a-node
      expression: "'system:nodes' in request.userInfo.groups"
    - name: the-board
      expression: "object.metadata.name == 'trialboot-fleet'"
  variables:
    - name: own
      expression: "'node.' + request.userInfo.username.replace('system:node:', '')"
    - name: before
      expression: "has(oldObject.data) ? oldObject.data : {}"
    - name: after
      expression: "has(object.data) ? object.data : {}"
  validations:
    - message: a node writes only its own entry
      expression: >-
        variables.after.all(key, key == variables.own ||
        (key in variables.before && variables.before[key] == variables.after[key]))
    - message: a node removes only its own entry, or a success
      expression: >-
        variables.before.all(key, key in variables.after || key == variables.own ||
        (key.startsWith('node.') && variables.before[key].startsWith('{"is":"') &&
        !variables.before[key].matches('"(trying|worse|refused|unwell|doubted|(upgrade|failure) of packages)"')))
    - message: an entry has 4096 characters at most
      expression: >-
        !(variables.own in variables.after) || size(variables.after[variables.own]) <= 4096
    - message: a node adds no binary data, and makes nothing immutable
      expression: >-
        object.?binaryData == oldObject.?binaryData && object.?immutable == oldObject.?immutable
    - message: a node leaves the metadata as they are
      expression: >-
        object.metadata.?labels == oldObject.metadata.?labels &&
        object.metadata.?annotations == oldObject.metadata.?annotations &&
        object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
        object.metadata.?finalizers == oldObject.metadata.?finalizers
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: trialboot-fleet
spec:
  policyName: trialboot-fleet
  validationActions: [Deny]
