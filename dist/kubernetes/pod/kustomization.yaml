# The same with divvyd in a pod: nodes need nothing but the NVIDIA driver.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../host
- settings.yaml
- divvyd.yaml
- exporter.yaml
