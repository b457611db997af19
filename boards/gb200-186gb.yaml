# NVIDIA GB200 (HGX GB200, NVL72)
# Pre-production boards named the profiles 1g.24gb, 1g.24gb+me (20.00 GiB),
# ... 3g.95gb, 4g.95gb, 7g.189gb (GO1303, gpu-operator release notes);
# production boards use 1g.23gb ... 7g.186gb (MP227).
board: gb200-186gb
name: NVIDIA GB200
pci_device: 0x2941
arch: blackwell
compute_capability: 10.0
memory_mib: 189471
memory_kind: numa
sms: 152
power_w: {idle: 150, limit: 1200}
engines: {copy: 16, decoders: 7, encoders: 0, jpegs: 7, ofas: 1}
brand: nvidia
reserved_mib: 600
cores_per_sm: 128
clock_mhz: {idle: 120, max: 2062, memory: 3996}
temperature_c: {slowdown: 87, shutdown: 92}
pcie: {gen: 5, width: 16}
ecc: true
fan: false
min_driver: "570.133.20"
unconfirmed: [sms, power_w.idle, power_w.limit, reserved_mib, clock_mhz, temperature_c]
mig:
  activation: immediate
  units: 8
  slices: 7
  profiles:
  - {name: 1g.23gb,    id: 19, index: 0,  slices: 1, units: 1, memory_mib:  22528, sms: 18,  engines: [2, 1, 0, 1, 0], max: 7, starts: [0, 1, 2, 3, 4, 5, 6], order: [6, 4, 5, 0, 1, 2, 3], compute: [[1, 18, 1]], unconfirmed: [compute]}
  - {name: 1g.23gb+me, id: 20, index: 7,  slices: 1, units: 1, memory_mib:  22528, sms: 18,  engines: [2, 1, 0, 1, 1], max: 1, starts: [0, 1, 2, 3, 4, 5, 6], compute: [[1, 18, 1]], unconfirmed: [compute]}
  - {name: 1g.47gb,    id: 15, index: 9,  slices: 1, units: 2, memory_mib:  46592, sms: 32,  engines: [2, 1, 0, 1, 0], max: 4, starts: [0, 2, 4, 6], compute: [[1, 18, 1], [1, 32, 1, rev1]], unconfirmed: [compute]}
  - {name: 2g.47gb,    id: 14, index: 1,  slices: 2, units: 2, memory_mib:  46592, sms: 38,  engines: [4, 2, 0, 2, 0], max: 3, starts: [0, 2, 4], order: [4, 0, 2], compute: [[1, 18, 2], [2, 38, 1]], unconfirmed: [compute]}
  - {name: 3g.93gb,    id: 9,  index: 2,  slices: 3, units: 4, memory_mib:  93440, sms: 54,  engines: [6, 3, 0, 3, 0], max: 2, starts: [0, 4], order: [4, 0], compute: [[1, 18, 3], [2, 36, 1], [3, 54, 1]], unconfirmed: [compute, engines, memory_mib, sms]}
  - {name: 4g.93gb,    id: 5,  index: 3,  slices: 4, units: 4, memory_mib:  93440, sms: 72,  engines: [8, 4, 0, 4, 0], max: 1, starts: [0], compute: [[1, 18, 4], [2, 36, 2], [4, 72, 1]], unconfirmed: [compute, engines, memory_mib, sms]}
  - {name: 7g.186gb,   id: 0,  index: 4,  slices: 7, units: 8, memory_mib: 187136, sms: 152, engines: [16, 7, 0, 7, 1], max: 1, starts: [0], compute: [[1, 18, 7], [2, 36, 3], [3, 54, 2], [4, 72, 1], [7, 152, 1]], unconfirmed: [compute, engines, memory_mib, sms]}
