# Two replicas of a language model behind one Service, each on its own slice. A rolling update
# starts a new pod first, so it needs one extra free slice unless maxSurge is 0.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chat
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: chat}
  template:
    metadata:
      labels: {app: chat}
    spec:
      containers:
      - name: server
        image: vllm/vllm-openai
        args: [--model=Qwen/Qwen2.5-1.5B-Instruct, --gpu-memory-utilization=0.9]
        ports:
        - {containerPort: 8000}
        readinessProbe:
          httpGet: {path: /health, port: 8000}
        resources:
          requests: {cpu: "2", memory: 8Gi}
          limits: {memory: 16Gi, nvidia.com/mig-2g.20gb: 1}
        volumeMounts:
        - {name: shared, mountPath: /dev/shm}
      volumes:
      - name: shared
        emptyDir: {medium: Memory, sizeLimit: 2Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: chat
spec:
  selector: {app: chat}
  ports:
  - {port: 80, targetPort: 8000}
