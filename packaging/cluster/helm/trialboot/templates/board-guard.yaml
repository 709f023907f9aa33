# «helm upgrade --force» replaces objects whole. On the board that would delete the nodes' entries,
# a pause and a recall, so this policy refuses it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: trialboot-fleet-helm
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: trialboot-system
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [configmaps]
        resourceNames: [trialboot-fleet]
  matchConditions:
    - name: by-helm
      expression: >-
        request.options != null && has(request.options.fieldManager) &&
        request.options.fieldManager.startsWith('helm')
  validations:
    - message: Helm would empty the rollout board. Upgrade without --force and --force-replace
      expression: >-
        !has(oldObject.data) || oldObject.data.all(key,
        key in ['soak', 'failures', 'first', 'budget', 'servers_wait'] ||
        (has(object.data) && key in object.data))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: trialboot-fleet-helm
spec:
  policyName: trialboot-fleet-helm
  validationActions: [Deny]
