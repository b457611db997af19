"""steps.py - small GPU workloads on synthetic data. Each of KINDS returns a function that makes one step.

A step waits for its result, and returns it as a number. The kinds `spin-…` call only the driver, so they also run on
the simulator. The others need PyTorch.
"""

import ctypes
import os
import time

# Spins for duration_ns of GPU time. The clock also runs in the time slices of others, so long jumps count little.
SPIN = b""".version 6.0
.target sm_50
.address_size 64
.visible .entry spin(.param .u64 duration_ns) {
  .reg .pred %more;
  .reg .b64 %left, %before, %now, %step;
  ld.param.u64 %left, [duration_ns];
  mov.u64 %before, %globaltimer;
AGAIN:
  mov.u64 %now, %globaltimer;
  sub.s64 %step, %now, %before;
  min.u64 %step, %step, 8192;
  sub.s64 %left, %left, %step;
  mov.u64 %before, %now;
  setp.gt.s64 %more, %left, 0;
  @%more bra AGAIN;
  ret;
}
"""
# The training's longer kernels stand for its backward pass, in which work piles up.
SPIN_KERNELS_US = {"spin-training": [10] * 700 + [55] * 300, "spin-filler": [1000] * 40}


def spinning(kernels_us, interval_us, seed=1, rate=1e-4):
    """Launches a kernel at each interval, as the interpreter of a framework does."""
    cuda = ctypes.CDLL("libcuda.so.1")

    def call(name, *arguments):
        if code := getattr(cuda, name)(*arguments):
            raise RuntimeError(f"{name} failed with CUDA error {code}")

    context, module, spin = ctypes.c_void_p(), ctypes.c_void_p(), ctypes.c_void_p()
    call("cuInit", 0)
    call("cuDevicePrimaryCtxRetain", ctypes.byref(context), 0)
    call("cuCtxSetCurrent", context)
    call("cuModuleLoadData", ctypes.byref(module), SPIN)
    call("cuModuleGetFunction", ctypes.byref(spin), module, b"spin")
    kernels, loss = [ctypes.pointer(ctypes.pointer(ctypes.c_uint64(us * 1000))) for us in kernels_us], float(seed)

    def step():
        nonlocal loss
        for parameters in kernels:
            due = time.perf_counter() + interval_us / 1e6
            call("cuLaunchKernel", spin, 1, 1, 1, 32, 1, 1, 0, None, parameters, None)
            while time.perf_counter() < due:
                pass
        call("cuStreamSynchronize", None)
        loss *= 1 - rate
        return loss

    return step


def transformer(nn, batch):
    import torch

    layer = nn.TransformerEncoderLayer(768, 12, 3072, batch_first=True, norm_first=True)
    blocks = nn.TransformerEncoder(layer, 12, enable_nested_tensor=False)
    model = nn.Sequential(nn.Embedding(8192, 768), blocks, nn.Linear(768, 8192), nn.Flatten(0, 1))
    tokens = torch.randint(8192, (batch, 512))
    return model, tokens, tokens.roll(1, 1).flatten()


def convolutions(nn, batch):
    import torch

    layers = [nn.Conv2d(3, 64, 3, padding=1)]
    for _ in range(8):
        layers += [nn.BatchNorm2d(64), nn.ReLU(), nn.Conv2d(64, 64, 3, padding=1)]
    model = nn.Sequential(*layers, nn.Flatten(), nn.Linear(64 * 32 * 32, 10))
    return model, torch.randn(batch, 3, 32, 32), torch.randint(10, (batch,))


def perceptron(nn, batch):
    import torch

    model = nn.Sequential(nn.Linear(128, 512), nn.ReLU(), nn.Linear(512, 10))
    return model, torch.randn(batch, 128), torch.randint(10, (batch,))


def captured(torch, compute):
    side, graph = torch.cuda.Stream(), torch.cuda.CUDAGraph()
    side.wait_stream(torch.cuda.current_stream())
    with torch.cuda.stream(side):
        for _ in range(3):
            compute()
    torch.cuda.current_stream().wait_stream(side)
    with torch.cuda.graph(graph):
        loss = compute()

    def replay(owner=compute):  # the graph uses the tensors that only `compute` keeps alive
        graph.replay()
        return loss

    return replay


def training(build, batch, way="eager", seed=1, rate=1e-4):
    """`way` is eager, exact (the same result to the bit in each run), graph, compile or ddp."""
    if way == "exact":
        os.environ["CUBLAS_WORKSPACE_CONFIG"] = ":4096:8"
    import torch

    torch.manual_seed(seed)
    torch.set_num_threads(1)
    if way == "exact":
        torch.use_deterministic_algorithms(True)
    with torch.device("cuda"):
        model, inputs, targets = build(torch.nn, batch)
    if way == "ddp":
        torch.distributed.init_process_group("nccl", store=torch.distributed.HashStore(), rank=0, world_size=1)
        model = torch.nn.parallel.DistributedDataParallel(model)
    if way == "compile":
        model = torch.compile(model, mode="reduce-overhead")
    optimizer = torch.optim.AdamW(model.parameters(), rate, capturable=way == "graph", fused=True)

    def compute():
        with torch.autocast("cuda", torch.bfloat16, enabled=build is transformer, cache_enabled=False):
            loss = torch.nn.functional.cross_entropy(model(inputs), targets)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        return loss.detach()

    run = captured(torch, compute) if way == "graph" else compute
    return lambda: run().item()


def small_language_model(transformers):
    transformers.set_seed(1)
    config = transformers.GPT2Config(n_layer=2, n_embd=256, n_head=4, vocab_size=1000, bos_token_id=1, eos_token_id=2)
    return transformers.GPT2LMHeadModel(config)


def trainer(**_):
    import torch
    import transformers

    model = small_language_model(transformers)
    rows = [{"input_ids": row, "labels": row} for row in torch.randint(1000, (64, 64))]
    quiet = {"save_strategy": "no", "logging_strategy": "no", "disable_tqdm": True, "report_to": []}
    arguments = transformers.TrainingArguments(f"trainer-{os.getpid()}", max_steps=3, **quiet)
    return lambda: transformers.Trainer(model, arguments, train_dataset=rows).train().training_loss


def generate(**_):
    import torch
    import transformers

    model, prompt = small_language_model(transformers).cuda().eval(), torch.arange(3, 35, device="cuda").view(2, 16)
    options = {"attention_mask": torch.ones_like(prompt), "max_new_tokens": 8, "do_sample": False, "pad_token_id": 0}
    return lambda: model.generate(prompt, **options).sum().item()


def triton_kernel(**_):
    import torch
    from doubling import double

    numbers = torch.arange(1 << 20, device="cuda")
    return lambda: (double[(1 << 10,)](numbers), numbers.sum().item())[1]


def jax_product(**_):
    import jax

    assert jax.default_backend() == "gpu"
    matrix = jax.random.normal(jax.random.key(1), (1024, 1024))
    product = jax.jit(lambda m: abs(m @ m.T).mean())
    return lambda: float(product(matrix))


def cupy_sum(**_):
    import cupy

    numbers = cupy.arange(1 << 24)
    return lambda: int((numbers * numbers % 7).sum())


KINDS = {
    # Many short kernels, a wait at each step, and a load of about half.
    "transformer": lambda **more: training(transformer, 16, **more),
    "spin-training": lambda **more: spinning(SPIN_KERNELS_US["spin-training"], 40, **more),
    # These fill the GPU.
    "large-batch": lambda **more: training(transformer, 64, **more),
    "graph": lambda **more: training(convolutions, 128, "graph", **more),
    "spin-filler": lambda **more: spinning(SPIN_KERNELS_US["spin-filler"], 0, **more),
    # These only show that they work.
    "exact": lambda **more: training(convolutions, 128, "exact", **more),
    "exact-small": lambda **more: training(perceptron, 256, "exact", **more),
    "compile": lambda **more: training(perceptron, 256, "compile", **more),
    "ddp": lambda **more: training(perceptron, 256, "ddp", **more),
    "trainer": trainer,
    "generate": generate,
    "triton": triton_kernel,
    "jax": jax_product,
    "cupy": cupy_sum,
}
