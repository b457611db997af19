{{- if .Values.divvyd.enabled -}}
# Uses the node's NVIDIA driver, mounted under /host. The GPU Operator's driver container installs
# it in /run/nvidia/driver: in that case, set DIVVY_DRIVER_ROOT to /host/run/nvidia/driver and
# DIVVY_CDI_ROOT to /run/nvidia/driver.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: divvyd
  namespace: {{ .Release.Namespace }}
spec:
  selector:
    matchLabels: {app: divvyd}
  template:
    metadata:
      labels: {app: divvyd}
      annotations: {checksum/config: {{ print .Values.divvyd.config .Values.metrics.dcgmCounters | sha256sum | quote }}}
    spec:
      automountServiceAccountToken: false
      {{- include "divvy.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 600 # divvyd uses it only to finish a MIG mode change
      hostPID: true # to identify the processes that use a GPU
      {{- include "divvy.affinity" (dict "own" "device, dra" "nvidia" "divvy, divvy-dra") | nindent 6 }}
      containers:
      - name: divvyd
        {{- include "divvy.image" . | nindent 8 }}
        command:
        - sh
        - -c
        - |
          # CUDA needs nvidia-uvm, and a container cannot load it. divvyd warns if this fails.
          chroot "$DIVVY_DRIVER_ROOT" /usr/bin/nvidia-modprobe -c 0 -u ||
              chroot "$DIVVY_DRIVER_ROOT" /sbin/modprobe nvidia-uvm
          # An MPS server may not create the module's device nodes.
          busybox cp -an "$DIVVY_DRIVER_ROOT"/dev/nvidia-uvm* /dev
          # For a MIG mode change, NVML asks nvidia-persistenced at this path to release the GPU.
          busybox ln -sn "$DIVVY_DRIVER_ROOT/run/nvidia-persistenced" /run/nvidia-persistenced
          # The container runtime executes the hook on the node.
          busybox cp /usr/libexec/divvy/divvy-cdi-hook /var/lib/divvy/.divvy-cdi-hook &&
              busybox mv /var/lib/divvy/.divvy-cdi-hook /var/lib/divvy/divvy-cdi-hook
          # It also mounts the CUDA shim from there. Running containers keep the old files.
          busybox mkdir -p "$DIVVY_SHIM"
          for library in /usr/lib/*/divvy/shim/*.so.1; do
              busybox cp "$library" "$DIVVY_SHIM/.new" && busybox mv "$DIVVY_SHIM/.new" "$DIVVY_SHIM/${library##*/}"
          done
          exec divvyd "$@"
        - divvyd
        env:
        {{- include "divvy.env" .Values.divvyd.env | nindent 8 }}
        - {name: DIVVY_DRIVER_ROOT, value: {{ print "/host" .Values.driverRoot | clean }}}
        - {name: DIVVY_CDI_ROOT, value: {{ clean .Values.driverRoot }}}
        - {name: DIVVY_SHIM, value: /var/lib/divvy/shim}
        resources: {{- toYaml .Values.divvyd.resources | nindent 10 }}
        securityContext:
          privileged: true # to reconfigure GPUs
        volumeMounts:
        - {name: host, mountPath: /host, mountPropagation: HostToContainer}
        - {name: settings, mountPath: /etc/divvy/divvy.yaml, subPath: divvy.yaml}
        {{- if .Values.metrics.dcgmCounters }}
        - {name: settings, mountPath: /etc/divvy/counters.csv, subPath: counters.csv}
        {{- end }}
        - {name: state, mountPath: /var/lib/divvy}
        - {name: divvy, mountPath: /run/divvy}
        - {name: cdi, mountPath: /run/cdi}
        - {name: shm, mountPath: /dev/shm/divvy-mps} # shared by an MPS server and its pods
      volumes:
      - name: host
        hostPath: {path: /}
      - name: settings
        configMap: {name: divvyd}
      - name: state
        hostPath: {path: /var/lib/divvy, type: DirectoryOrCreate}
      - name: divvy
        hostPath: {path: /run/divvy, type: DirectoryOrCreate}
      - name: cdi
        hostPath: {path: /run/cdi, type: DirectoryOrCreate}
      - name: shm
        hostPath: {path: /dev/shm/divvy-mps, type: DirectoryOrCreate}
{{- end }}
