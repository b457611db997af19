# NVIDIA GeForce RTX 5090: no MIG. Memory and power: published nvidia-smi output.
board: rtx5090
name: NVIDIA GeForce RTX 5090
pci_device: 0x2B85
arch: blackwell
compute_capability: 12.0
memory_mib: 32607
sms: 170
power_w: {idle: 15, limit: 575}
engines: {copy: 2, decoders: 2, encoders: 3, jpegs: 4, ofas: 1}
brand: geforce
reserved_mib: 498
cores_per_sm: 128
clock_mhz: {idle: 180, max: 3090, memory: 14001}
temperature_c: {slowdown: 97, shutdown: 100}
pcie: {gen: 5, width: 16}
ecc: false
fan: true
min_driver: "570.86.16"
unconfirmed: [engines, min_driver, reserved_mib, clock_mhz, temperature_c]
