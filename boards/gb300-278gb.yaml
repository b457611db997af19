# NVIDIA GB300
# 1g.35gb means 7 per GPU here but 4 per GPU (double-memory) on H200: never
# key limits by profile name alone.
board: gb300-278gb
name: NVIDIA GB300
pci_device: 0x31C2
arch: blackwell
compute_capability: 10.3
memory_mib: 284208
memory_kind: numa
sms: 152
power_w: {idle: 170, limit: 1400}
engines: {copy: 16, decoders: 7, encoders: 0, jpegs: 7, ofas: 1}
brand: nvidia
reserved_mib: 700
cores_per_sm: 128
clock_mhz: {idle: 120, max: 2062, memory: 3996}
temperature_c: {slowdown: 87, shutdown: 92}
pcie: {gen: 5, width: 16}
ecc: true
fan: false
min_driver: "580.65.06"
unconfirmed: [sms, compute_capability, power_w.idle, power_w.limit, min_driver, reserved_mib, clock_mhz, temperature_c]
mig:
  activation: immediate
  units: 8
  slices: 7
  profiles:
  - {name: 1g.35gb,    id: 19, index: 0,  slices: 1, units: 1, memory_mib:  35136, sms: 18,  engines: [2, 1, 0, 1, 0], max: 7, starts: [0, 1, 2, 3, 4, 5, 6], order: [6, 4, 5, 0, 1, 2, 3], compute: [[1, 18, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 1g.35gb+me, id: 20, index: 7,  slices: 1, units: 1, memory_mib:  35136, sms: 18,  engines: [2, 1, 0, 1, 1], max: 1, starts: [0, 1, 2, 3, 4, 5, 6], compute: [[1, 18, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 1g.70gb,    id: 15, index: 9,  slices: 1, units: 2, memory_mib:  70528, sms: 30,  engines: [2, 1, 0, 1, 0], max: 4, starts: [0, 2, 4, 6], compute: [[1, 18, 1], [1, 30, 1, rev1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 2g.70gb,    id: 14, index: 1,  slices: 2, units: 2, memory_mib:  70528, sms: 36,  engines: [4, 2, 0, 2, 0], max: 3, starts: [0, 2, 4], order: [4, 0, 2], compute: [[1, 18, 2], [2, 36, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 3g.139gb,   id: 9,  index: 2,  slices: 3, units: 4, memory_mib: 141312, sms: 54,  engines: [6, 3, 0, 3, 0], max: 2, starts: [0, 4], order: [4, 0], compute: [[1, 18, 3], [2, 36, 1], [3, 54, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 4g.139gb,   id: 5,  index: 3,  slices: 4, units: 4, memory_mib: 141312, sms: 72,  engines: [8, 4, 0, 4, 0], max: 1, starts: [0], compute: [[1, 18, 4], [2, 36, 2], [4, 72, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 7g.278gb,   id: 0,  index: 4,  slices: 7, units: 8, memory_mib: 282880, sms: 152, engines: [16, 7, 0, 7, 1], max: 1, starts: [0], compute: [[1, 18, 7], [2, 36, 3], [3, 54, 2], [4, 72, 1], [7, 152, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
