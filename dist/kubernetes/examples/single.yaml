# With MIG_STRATEGY=single each slice is a nvidia.com/gpu, so that manifests for whole GPUs run
# unchanged. Restart the plugin after changing this setting:
# kubectl -n divvy rollout restart daemonset/divvy-device-plugin
apiVersion: v1
kind: ConfigMap
metadata:
  name: divvy-device-plugin
  namespace: divvy
data:
  MIG_STRATEGY: single
---
apiVersion: batch/v1
kind: Job
metadata:
  name: train
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: main
        image: pytorch/pytorch
        command: [python3, -c, "import torch; print(torch.cuda.get_device_properties(0))"]
        resources:
          limits: {nvidia.com/gpu: 1}
