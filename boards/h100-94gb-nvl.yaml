# NVIDIA H100 NVL 94GB (and H100 SXM5 94GB, H800 NVL)
# Same geometry, going by name: NVIDIA H800 NVL (0x233A), NVIDIA H100 (0x2339).
board: h100-94gb-nvl
name: NVIDIA H100 NVL
pci_device: 0x2321
also: [0x233A, 0x2339]
arch: hopper
compute_capability: 9.0
memory_mib: 95830
sms: 132
power_w: {idle: 60, limit: 400}
engines: {copy: 8, decoders: 7, encoders: 0, jpegs: 7, ofas: 1}
brand: nvidia
reserved_mib: 479
cores_per_sm: 128
clock_mhz: {idle: 345, max: 1785, memory: 2619}
temperature_c: {slowdown: 87, shutdown: 92}
pcie: {gen: 5, width: 16}
ecc: true
fan: false
min_driver: "525.85.12"
unconfirmed: [memory_mib, power_w.idle, reserved_mib, clock_mhz, temperature_c]
mig:
  activation: immediate
  units: 8
  slices: 7
  profiles:
  - {name: 1g.12gb,    id: 19, index: 0,  slices: 1, units: 1, memory_mib:  11008, sms: 16,  engines: [1, 1, 0, 1, 0], max: 7, starts: [0, 1, 2, 3, 4, 5, 6], order: [6, 4, 5, 0, 1, 2, 3], compute: [[1, 16, 1]]}
  - {name: 1g.12gb+me, id: 20, index: 7,  slices: 1, units: 1, memory_mib:  11008, sms: 16,  engines: [1, 1, 0, 1, 1], max: 1, starts: [0, 1, 2, 3, 4, 5, 6], compute: [[1, 16, 1]]}
  - {name: 1g.24gb,    id: 15, index: 9,  slices: 1, units: 2, memory_mib:  22144, sms: 26,  engines: [1, 1, 0, 1, 0], max: 4, starts: [0, 2, 4, 6], compute: [[1, 16, 1], [1, 26, 1, rev1]], unconfirmed: [compute]}
  - {name: 2g.24gb,    id: 14, index: 1,  slices: 2, units: 2, memory_mib:  22144, sms: 32,  engines: [2, 2, 0, 2, 0], max: 3, starts: [0, 2, 4], order: [4, 0, 2], compute: [[1, 16, 2], [2, 32, 1]], unconfirmed: [compute]}
  - {name: 3g.47gb,    id: 9,  index: 2,  slices: 3, units: 4, memory_mib:  47488, sms: 60,  engines: [3, 3, 0, 3, 0], max: 2, starts: [0, 4], order: [4, 0], compute: [[1, 16, 3], [2, 32, 1], [3, 60, 1]]}
  - {name: 4g.47gb,    id: 5,  index: 3,  slices: 4, units: 4, memory_mib:  47488, sms: 64,  engines: [4, 4, 0, 4, 0], max: 1, starts: [0], compute: [[1, 16, 4], [2, 32, 2], [4, 64, 1]], unconfirmed: [compute]}
  - {name: 7g.94gb,    id: 0,  index: 4,  slices: 7, units: 8, memory_mib:  95360, sms: 132, engines: [8, 7, 0, 7, 1], max: 1, starts: [0], compute: [[1, 16, 7], [2, 32, 3], [3, 48, 2], [4, 64, 1], [7, 132, 1]], unconfirmed: [compute]}
