# A job on one slice. Each slice profile is a separate resource: nvidia.com/mig-PROFILE.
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
          limits: {nvidia.com/mig-1g.10gb: 1}
