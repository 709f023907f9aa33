# A new rollout board: the objects of fleet.yaml, which explains them, with a budget.
#
# Use it with 'kubectl apply -f', in the Git repository of Argo CD or Flux, or in k3s's folder
# /var/lib/rancher/k3s/server/manifests. Change the two limits in your copy, because applying it
# sets them again. Upgrade with the new release's copy: applying fleet.yaml would remove them.

apiVersion: v1
kind: Namespace
metadata:
  name: trialboot-system
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: trialboot-fleet
  namespace: trialboot-system
  annotations:
    kustomize.toolkit.fluxcd.io/ssa: merge
    argocd.argoproj.io/sync-options: Replace=false
data:
  budget: 10%
  servers_wait: 1d
---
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: trialboot-fleet
spec:
  failurePolicy: Fail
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
