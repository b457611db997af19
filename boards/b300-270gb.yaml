# NVIDIA B300 SXM6
board: b300-270gb
name: NVIDIA B300 SXM6 AC
pci_device: 0x3182
arch: blackwell
compute_capability: 10.3
memory_mib: 275040
sms: 148
power_w: {idle: 160, limit: 1100}
engines: {copy: 16, decoders: 7, encoders: 0, jpegs: 7, ofas: 1}
brand: nvidia
reserved_mib: 700
cores_per_sm: 128
clock_mhz: {idle: 120, max: 2032, memory: 3996}
temperature_c: {slowdown: 87, shutdown: 92}
pcie: {gen: 5, width: 16}
ecc: true
fan: false
min_driver: "580.82.07"
unconfirmed: [memory_mib, sms, compute_capability, power_w.idle, power_w.limit, reserved_mib, clock_mhz, temperature_c]
mig:
  activation: immediate
  units: 8
  slices: 7
  profiles:
  - {name: 1g.34gb,    id: 19, index: 0,  slices: 1, units: 1, memory_mib:  33984, sms: 18,  engines: [2, 1, 0, 1, 0], max: 7, starts: [0, 1, 2, 3, 4, 5, 6], order: [6, 4, 5, 0, 1, 2, 3], compute: [[1, 18, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 1g.34gb+me, id: 20, index: 7,  slices: 1, units: 1, memory_mib:  33984, sms: 18,  engines: [2, 1, 0, 1, 1], max: 1, starts: [0, 1, 2, 3, 4, 5, 6], compute: [[1, 18, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 1g.67gb,    id: 15, index: 9,  slices: 1, units: 2, memory_mib:  68224, sms: 30,  engines: [2, 1, 0, 1, 0], max: 4, starts: [0, 2, 4, 6], compute: [[1, 18, 1], [1, 30, 1, rev1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 2g.67gb,    id: 14, index: 1,  slices: 2, units: 2, memory_mib:  68224, sms: 36,  engines: [4, 2, 0, 2, 0], max: 3, starts: [0, 2, 4], order: [4, 0, 2], compute: [[1, 18, 2], [2, 36, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 3g.135gb,   id: 9,  index: 2,  slices: 3, units: 4, memory_mib: 136704, sms: 54,  engines: [6, 3, 0, 3, 0], max: 2, starts: [0, 4], order: [4, 0], compute: [[1, 18, 3], [2, 36, 1], [3, 54, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 4g.135gb,   id: 5,  index: 3,  slices: 4, units: 4, memory_mib: 136704, sms: 72,  engines: [8, 4, 0, 4, 0], max: 1, starts: [0], compute: [[1, 18, 4], [2, 36, 2], [4, 72, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
  - {name: 7g.269gb,   id: 0,  index: 4,  slices: 7, units: 8, memory_mib: 273728, sms: 148, engines: [16, 7, 0, 7, 1], max: 1, starts: [0], compute: [[1, 18, 7], [2, 36, 3], [3, 54, 2], [4, 72, 1], [7, 148, 1]], unconfirmed: [compute, engines, id, memory_mib, sms, starts]}
