apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "quorate.metadata" (list . "") | nindent 2 }}
spec:
  # The budget cannot tell voters from observers, and one pod is safe with each mix of them.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "quorate.selector" . | nindent 6 }}
