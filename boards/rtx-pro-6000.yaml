# NVIDIA RTX PRO 6000 Blackwell (Server / Workstation / Max-Q)
# Workstation/Max-Q boards need the display mode switched to compute
# (displaymodeselector) before MIG can be enabled (UG/NVIDIA release notes).
# Same geometry, going by name: NVIDIA RTX PRO 6000 Blackwell Workstation Edition
# (0x2BB1), NVIDIA RTX PRO 6000 Blackwell Max-Q Workstation Edition (0x2BB4).
board: rtx-pro-6000
name: NVIDIA RTX PRO 6000 Blackwell Server Edition
pci_device: 0x2BB5
also: [0x2BB1, 0x2BB4]
arch: blackwell
compute_capability: 12.0
memory_mib: 97887
sms: 188
power_w: {idle: 25, limit: 600}
engines: {copy: 4, decoders: 4, encoders: 4, jpegs: 4, ofas: 1}
brand: nvidia_rtx
reserved_mib: 637
cores_per_sm: 128
clock_mhz: {idle: 180, max: 2430, memory: 12481}
temperature_c: {slowdown: 92, shutdown: 95}
pcie: {gen: 5, width: 16}
ecc: true
fan: false
min_driver: "575.51.03"
unconfirmed: [power_w.idle, reserved_mib, clock_mhz, temperature_c]
vgpu:
  vfs: 48
  types:
  - {id: 1518, name: NVIDIA RTX Pro 6000 Blackwell DC-2B, memory_mib: 2048, max: 32, heads: 4, resolution: 5120x2880, fps: 45}
  - {id: 1519, name: NVIDIA RTX Pro 6000 Blackwell DC-3Q, memory_mib: 3072, max: 32, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1520, name: NVIDIA RTX Pro 6000 Blackwell DC-3A, memory_mib: 3072, max: 32, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1521, name: NVIDIA RTX Pro 6000 Blackwell DC-4Q, memory_mib: 4096, max: 24, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1522, name: NVIDIA RTX Pro 6000 Blackwell DC-4A, memory_mib: 4096, max: 24, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1523, name: NVIDIA RTX Pro 6000 Blackwell DC-6Q, memory_mib: 6144, max: 16, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1524, name: NVIDIA RTX Pro 6000 Blackwell DC-6A, memory_mib: 6144, max: 16, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1525, name: NVIDIA RTX Pro 6000 Blackwell DC-8Q, memory_mib: 8192, max: 12, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1526, name: NVIDIA RTX Pro 6000 Blackwell DC-8A, memory_mib: 8192, max: 12, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1527, name: NVIDIA RTX Pro 6000 Blackwell DC-8C, memory_mib: 8192, max: 12, heads: 1, resolution: 3840x2400, fps: 60}
  - {id: 1528, name: NVIDIA RTX Pro 6000 Blackwell DC-12Q, memory_mib: 12288, max: 8, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1529, name: NVIDIA RTX Pro 6000 Blackwell DC-12A, memory_mib: 12288, max: 8, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1530, name: NVIDIA RTX Pro 6000 Blackwell DC-12C, memory_mib: 12288, max: 8, heads: 1, resolution: 3840x2400, fps: 60}
  - {id: 1531, name: NVIDIA RTX Pro 6000 Blackwell DC-16Q, memory_mib: 16384, max: 6, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1532, name: NVIDIA RTX Pro 6000 Blackwell DC-16A, memory_mib: 16384, max: 6, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1533, name: NVIDIA RTX Pro 6000 Blackwell DC-16C, memory_mib: 16384, max: 6, heads: 1, resolution: 3840x2400, fps: 60}
  - {id: 1534, name: NVIDIA RTX Pro 6000 Blackwell DC-24Q, memory_mib: 24576, max: 4, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1535, name: NVIDIA RTX Pro 6000 Blackwell DC-24A, memory_mib: 24576, max: 4, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1536, name: NVIDIA RTX Pro 6000 Blackwell DC-24C, memory_mib: 24576, max: 4, heads: 1, resolution: 3840x2400, fps: 60}
  - {id: 1537, name: NVIDIA RTX Pro 6000 Blackwell DC-32Q, memory_mib: 32768, max: 3, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1538, name: NVIDIA RTX Pro 6000 Blackwell DC-32A, memory_mib: 32768, max: 3, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1539, name: NVIDIA RTX Pro 6000 Blackwell DC-32C, memory_mib: 32768, max: 3, heads: 1, resolution: 3840x2400, fps: 60}
  - {id: 1540, name: NVIDIA RTX Pro 6000 Blackwell DC-48Q, memory_mib: 49152, max: 2, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1541, name: NVIDIA RTX Pro 6000 Blackwell DC-48A, memory_mib: 49152, max: 2, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1542, name: NVIDIA RTX Pro 6000 Blackwell DC-48C, memory_mib: 49152, max: 2, heads: 1, resolution: 3840x2400, fps: 60}
  - {id: 1543, name: NVIDIA RTX Pro 6000 Blackwell DC-96Q, memory_mib: 98304, max: 1, heads: 4, resolution: 7680x4320, fps: 60}
  - {id: 1544, name: NVIDIA RTX Pro 6000 Blackwell DC-96A, memory_mib: 98304, max: 1, heads: 1, resolution: 1280x1024, fps: 60}
  - {id: 1545, name: NVIDIA RTX Pro 6000 Blackwell DC-96C, memory_mib: 98304, max: 1, heads: 1, resolution: 3840x2400, fps: 60}
  - {id: 1546, name: NVIDIA RTX Pro 6000 Blackwell DC-1-2Q, memory_mib: 2048, max: 48, heads: 4, resolution: 7680x4320, fps: 60, profile: 1g.24gb+gfx}
  - {id: 1547, name: NVIDIA RTX Pro 6000 Blackwell DC-1-2A, memory_mib: 2048, max: 48, heads: 1, resolution: 1280x1024, fps: 60, profile: 1g.24gb+gfx}
  - {id: 1548, name: NVIDIA RTX Pro 6000 Blackwell DC-1-2B, memory_mib: 2048, max: 48, heads: 4, resolution: 5120x2880, fps: 45, profile: 1g.24gb+gfx}
  - {id: 1549, name: NVIDIA RTX Pro 6000 Blackwell DC-1-3Q, memory_mib: 3072, max: 32, heads: 4, resolution: 7680x4320, fps: 60, profile: 1g.24gb+gfx}
  - {id: 1550, name: NVIDIA RTX Pro 6000 Blackwell DC-1-3A, memory_mib: 3072, max: 32, heads: 1, resolution: 1280x1024, fps: 60, profile: 1g.24gb+gfx}
  - {id: 1551, name: NVIDIA RTX Pro 6000 Blackwell DC-1-4Q, memory_mib: 4096, max: 24, heads: 4, resolution: 7680x4320, fps: 60, profile: 1g.24gb+gfx}
  - {id: 1553, name: NVIDIA RTX Pro 6000 Blackwell DC-1-6Q, memory_mib: 6144, max: 16, heads: 4, resolution: 7680x4320, fps: 60, profile: 1g.24gb+gfx}
  - {id: 1555, name: NVIDIA RTX Pro 6000 Blackwell DC-1-8Q, memory_mib: 8192, max: 12, heads: 4, resolution: 7680x4320, fps: 60, profile: 1g.24gb+gfx}
  - {id: 1558, name: NVIDIA RTX Pro 6000 Blackwell DC-1-12Q, memory_mib: 12288, max: 8, heads: 4, resolution: 7680x4320, fps: 60, profile: 1g.24gb+gfx}
  - {id: 1561, name: NVIDIA RTX Pro 6000 Blackwell DC-1-24Q, memory_mib: 24576, max: 4, heads: 4, resolution: 7680x4320, fps: 60, profile: 1g.24gb+gfx}
  - {id: 1564, name: NVIDIA RTX Pro 6000 Blackwell DC-2-12Q, memory_mib: 12288, max: 8, heads: 4, resolution: 7680x4320, fps: 60, profile: 2g.48gb+gfx}
  - {id: 1567, name: NVIDIA RTX Pro 6000 Blackwell DC-2-16Q, memory_mib: 16384, max: 6, heads: 4, resolution: 7680x4320, fps: 60, profile: 2g.48gb+gfx}
  - {id: 1570, name: NVIDIA RTX Pro 6000 Blackwell DC-2-24Q, memory_mib: 24576, max: 4, heads: 4, resolution: 7680x4320, fps: 60, profile: 2g.48gb+gfx}
  - {id: 1573, name: NVIDIA RTX Pro 6000 Blackwell DC-2-48Q, memory_mib: 49152, max: 2, heads: 4, resolution: 7680x4320, fps: 60, profile: 2g.48gb+gfx}
  - {id: 1576, name: NVIDIA RTX Pro 6000 Blackwell DC-4-24Q, memory_mib: 24576, max: 4, heads: 4, resolution: 7680x4320, fps: 60, profile: 4g.96gb+gfx}
  - {id: 1579, name: NVIDIA RTX Pro 6000 Blackwell DC-4-32Q, memory_mib: 32768, max: 3, heads: 4, resolution: 7680x4320, fps: 60, profile: 4g.96gb+gfx}
  - {id: 1582, name: NVIDIA RTX Pro 6000 Blackwell DC-4-48Q, memory_mib: 49152, max: 2, heads: 4, resolution: 7680x4320, fps: 60, profile: 4g.96gb+gfx}
  - {id: 1585, name: NVIDIA RTX Pro 6000 Blackwell DC-4-96Q, memory_mib: 98304, max: 1, heads: 4, resolution: 7680x4320, fps: 60, profile: 4g.96gb+gfx}
mig:
  activation: immediate
  units: 12
  slices: 4
  profiles:
  - {name: 1g.24gb,        id: 14, index: 0,  slices: 1, units: 3, memory_mib:  24192, sms: 46,  engines: [1, 1, 1, 1, 0], max: 4, starts: [0, 3, 6, 9], compute: [[1, 46, 1]], unconfirmed: [compute]}
  - {name: 1g.24gb+me,     id: 21, index: 7,  slices: 1, units: 3, memory_mib:  24192, sms: 46,  engines: [1, 1, 1, 1, 1], max: 1, starts: [0, 3, 6, 9], compute: [[1, 46, 1]], unconfirmed: [compute]}
  - {name: 1g.24gb+gfx,    id: 47, index: 10, slices: 1, units: 3, memory_mib:  24192, sms: 46,  engines: [1, 1, 1, 1, 0], max: 4, starts: [0, 3, 6, 9], compute: [[1, 46, 1]], unconfirmed: [compute]}
  - {name: 1g.24gb+me.all, id: 65, index: 15, slices: 1, units: 3, memory_mib:  24192, sms: 46,  engines: [1, 4, 4, 4, 1], max: 1, starts: [0, 3, 6, 9], compute: [[1, 46, 1]], unconfirmed: [compute]}
  - {name: 1g.24gb-me,     id: 67, index: 13, slices: 1, units: 3, memory_mib:  24192, sms: 46,  engines: [1, 0, 0, 0, 0], max: 4, starts: [0, 3, 6, 9], compute: [[1, 46, 1]], unconfirmed: [compute]}
  - {name: 2g.48gb,        id: 5,  index: 1,  slices: 2, units: 6, memory_mib:  48512, sms: 94,  engines: [2, 2, 2, 2, 0], max: 2, starts: [0, 6], compute: [[2, 94, 1]], unconfirmed: [compute]}
  - {name: 2g.48gb+gfx,    id: 35, index: 11, slices: 2, units: 6, memory_mib:  48512, sms: 94,  engines: [2, 2, 2, 2, 0], max: 2, starts: [0, 6], compute: [[2, 94, 1]], unconfirmed: [compute]}
  - {name: 2g.48gb+me.all, id: 64, index: 16, slices: 2, units: 6, memory_mib:  48512, sms: 94,  engines: [2, 4, 4, 4, 1], max: 1, starts: [0, 6], compute: [[2, 94, 1]], unconfirmed: [compute]}
  - {name: 2g.48gb-me,     id: 66, index: 14, slices: 2, units: 6, memory_mib:  48512, sms: 94,  engines: [2, 0, 0, 0, 0], max: 2, starts: [0, 6], compute: [[2, 94, 1]], unconfirmed: [compute]}
  - {name: 4g.96gb,        id: 0,  index: 3,  slices: 4, units: 12, memory_mib:  97280, sms: 188, engines: [4, 4, 4, 4, 1], max: 1, starts: [0], compute: [[4, 188, 1]], unconfirmed: [compute]}
  - {name: 4g.96gb+gfx,    id: 32, index: 12, slices: 4, units: 12, memory_mib:  97280, sms: 188, engines: [4, 4, 4, 4, 1], max: 1, starts: [0], compute: [[4, 188, 1]], unconfirmed: [compute]}
