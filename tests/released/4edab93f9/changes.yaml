# Intended differences from this release, with the current values. docs/reference/changes.md explains them.
inputs: {}
outputs: {}
