# A notebook on a dedicated slice. Its files persist when the pod is deleted.
#   kubectl logs deployment/notebook          shows the URL and its token
#   kubectl port-forward deployment/notebook 8888
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: notebook
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 20Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: notebook
spec:
  strategy: {type: Recreate} # only one pod at a time can use the slice and the volume
  selector:
    matchLabels: {app: notebook}
  template:
    metadata:
      labels: {app: notebook}
    spec:
      containers:
      - name: jupyter
        image: tensorflow/tensorflow:latest-gpu-jupyter
        ports:
        - {containerPort: 8888}
        resources:
          requests: {cpu: "2", memory: 8Gi}
          limits: {memory: 16Gi, nvidia.com/mig-1g.10gb: 1}
        volumeMounts:
        - {name: files, mountPath: /tf}
      volumes:
      - name: files
        persistentVolumeClaim: {claimName: notebook}
