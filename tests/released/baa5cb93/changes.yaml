# Intended differences from this release, with the current values. docs/admin/upgrade-and-backup.md explains them.
inputs: {}
outputs: {}
