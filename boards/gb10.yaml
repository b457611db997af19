# NVIDIA GB10 (DGX Spark): no MIG, and no memory of its own. From public specifications and
# reports. memory_mib is the system's MemTotal; NVML reports no total.
board: gb10
name: NVIDIA GB10
pci_device: 0x2E12
arch: blackwell
compute_capability: 12.1
memory_mib: 122548
memory_kind: system
sms: 48
power_w: {idle: 4, limit: 140}
engines: {copy: 1, decoders: 1, encoders: 1, jpegs: 1, ofas: 1}
brand: nvidia_rtx
cores_per_sm: 128
clock_mhz: {idle: 208, max: 3003}
ecc: false
fan: false
min_driver: "580.95.05"
unconfirmed: [power_w, engines, brand, min_driver, clock_mhz]
