# For nodes that have the Divvy package installed. The node label
# nvidia.com/gpu.deploy.device-plugin selects what runs: "divvy" for the device plugin, "divvy-dra"
# for the DRA driver, or "true" for the GPU Operator's NVIDIA plugin. A node therefore runs only one
# of the three.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- namespace.yaml
- own-node.yaml
- own-slices.yaml
- plugin-rights.yaml
- plugin.yaml
- dra-rights.yaml
- dra.yaml
