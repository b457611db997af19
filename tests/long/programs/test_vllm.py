"""The real vLLM, run by an ordinary user on a server with the initial configuration. Run tests/long/programs/vllm."""
import contextlib
import http.client
import json
import os
import pathlib
import re
import shlex
import signal

import pytest

import client_table
from frameworks import DRIVER
from harness import PATIENCE, SOURCE, run, until
from reference_server import Server
from services import MockServer, connect, free_port, request

PROGRAMS = os.environ.get("VLLM_PROGRAMS")
pytestmark = pytest.mark.skipif(not PROGRAMS, reason="vLLM is missing; tests/long/programs/vllm installs it")

USER, GIB = "anna", 1 << 30
MOUNT = "/run/vllm"  # in the server's namespace, because users may be unable to enter the build directory
MODEL, PYTHON = f"{MOUNT}/model", f"{MOUNT}/venv/bin/python3"
SHAPE = {"num_hidden_layers": 2, "num_attention_heads": 6, "num_key_value_heads": 2, "hidden_size": 384}
ENGINE = {"worker_cls": "vllm_worker.Worker", "load_format": "dummy", "max_model_len": 512, "max_num_seqs": 4}
ENV = {"PYTHONPATH": SOURCE / "tests/lib", "PYTHONPYCACHEPREFIX": f"{MOUNT}/bytecode", "PYTHONDONTWRITEBYTECODE": "",
       "HF_HUB_OFFLINE": 1, "DO_NOT_TRACK": 1, "VLLM_HOST_IP": "127.0.0.1", "GLOO_SOCKET_IFNAME": "lo",
       "VLLM_USE_FLASHINFER_SAMPLER": 0, "VLLM_DISABLE_PYNCCL": 1}
WRITE_ADAPTER = """
import json, numpy, pathlib, safetensors.numpy
pathlib.Path("adapter_config.json").write_text(json.dumps({"r": 8, "lora_alpha": 8, "target_modules": ["q_proj"]}))
safetensors.numpy.save_file({f"base_model.model.model.layers.0.self_attn.q_proj.lora_{half}.weight": numpy.zeros(shape, "f4")
                             for half, shape in (("A", (8, 384)), ("B", (384, 8)))}, "adapter_model.safetensors")
"""


class Site(Server):
    def set_up(self, mode, settings):
        self.port = free_port()
        self.add_users(USER)
        self.shell(f"mkdir {MOUNT} && mount --bind {shlex.quote(PROGRAMS)} {MOUNT} && "
                   f"mkdir -p {MOUNT}/bytecode && chown -R {USER} {MOUNT}/bytecode")
        preload = pathlib.Path(PROGRAMS, "preload").read_text().strip().replace(os.path.realpath(PROGRAMS), MOUNT)
        variables = shlex.join(f"{name}={value}" for name, value in {**ENV, "LD_PRELOAD": preload}.items())
        self.install("python", f'exec env {variables}"${{LD_PRELOAD:+:$LD_PRELOAD}}" {PYTHON} "$@"')
        self.install("vllm", f'exec python {MOUNT}/venv/bin/vllm "$@"')
        config = self.shell("divvy setup --print-config").stdout.replace("pool: off, mode: auto", f"pool: queue, mode: {mode}")
        (self.folder / "root/etc/divvy/divvy.yaml").write_text(f"{config}services: {{users: [{USER}]}}\n{settings}\n")
        self.shell("setsid divvyd >>/var/log/divvyd.log 2>&1 & divvy status --wait 5m")

    def start(self, *options, engine=(), method="fork"):
        """Returns what the command printed. The default of `vllm serve` is spawn, which imports everything twice."""
        options += (f"--env=VLLM_WORKER_MULTIPROC_METHOD={method}",)
        done = self.shell(shlex.join(["divvy", "service", "start", "chat", f"--listen={self.port}", *options, "--",
                                      "vllm", "serve", MODEL, "--enforce-eager", f"--hf-overrides={json.dumps(SHAPE)}",
                                      *(f"--{key}={value}" for key, value in ENGINE.items()), *engine]), USER)
        return done.stdout + done.stderr

    def replicas(self):
        return self.divvy("service", "show", "chat", user=USER)["replicas"]

    def wait_ready(self, count):
        def there():
            replicas = self.replicas()
            assert not any(replica["failures"] for replica in replicas), self.shell("tail -n 150 chat.*.log", USER).stdout
            return [replica["state"] for replica in replicas] == ["ready"] * count and replicas
        return until(there, f"{count} replicas are ready", every=2)

    def wait_failure(self):
        return until(lambda: next((replica["reason"] for replica in self.replicas() if replica["failures"]), None),
                     "a replica fails", every=1)

    def engines(self):
        """vLLM's processes on each GPU, as the simulator sees them."""
        return [[process for process in card["processes"]
                 if pathlib.Path(f"/proc/{process['pid']}/comm").read_text().startswith("VLLM")] for card in self.cards()]

    def diagnose(self, message):
        return " ".join(self.shell(shlex.join(["divvy", "doctor", "--", message]), USER, check=False).stdout.split())


@pytest.fixture
def site(box):
    with contextlib.ExitStack() as stack:
        def boot(gpus, mode="auto", settings=""):
            server = stack.enter_context(Site(box, gpus, sim_options=DRIVER))
            server.set_up(mode, settings)
            stack.callback(server.shell, "for name in chat other; do divvy service remove $name; done", check=False)
            return server
        yield boot


def generates(address, timeout=PATIENCE):
    body = {"model": MODEL, "messages": [{"role": "user", "content": "Hello"}], "max_tokens": 3}
    with contextlib.closing(connect(address)) as connection:
        connection.timeout = timeout
        try:
            connection.request("POST", "/v1/chat/completions", json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status == 200 and json.load(response)["usage"]["completion_tokens"] == 3
        except (OSError, http.client.HTTPException):
            return False


def test_three_slices_serve_and_a_suspended_replica_is_replaced(site):
    server = site("a100-80gb:1")
    server.start("--replicas=3", "--slice=2g.20gb")
    before = server.wait_ready(3)
    assert all(generates(replica["socket"]) for replica in before)
    (engines,) = server.engines()
    assert len(engines) == 3 and all(15 * GIB < engine["memory_bytes"] < 20 * GIB for engine in engines)

    os.kill(engines[0]["pid"], signal.SIGSTOP)
    jobs, answers = {replica["job"] for replica in before}, []

    def replaced():
        answers.append(generates(server.port, timeout=30))
        assert answers.count(False) <= 3, answers
        ready = {replica["job"] for replica in server.replicas() if replica["state"] == "ready"}
        return len(ready) == 3 and ready != jobs and ready
    assert len(until(replaced, "the suspended replica is replaced", every=1) & jobs) == 2
    assert engines[0]["pid"] not in server.pids_on(0)
    assert all(generates(replica["socket"]) for replica in server.replicas())
    print(f"{answers.count(False)} of {len(answers)} requests were lost")


def test_clients_get_the_same_results_from_the_server_and_from_its_port(site):
    server = site("a100-80gb:1")
    server.shell(shlex.join([PYTHON, "-c", WRITE_ADAPTER]), USER)
    server.start("--slice=2g.20gb", "--model=chat", engine=["--enable-lora", f"--lora-modules=sql={server.folder}/home/{USER}",
                                                            '--allowed-origins=["http://localhost:3000"]'])
    (replica,) = server.wait_ready(1)
    with contextlib.closing(connect(replica["socket"])) as connection:
        path, body = server.divvy("service", "show", "chat")["spec"]["probe"].split(" ", 1)
        connection.request("POST", path, body, {"Content-Type": "application/json"})
        assert json.load(connection.getresponse())["usage"]["completion_tokens"] == 1

    def compare():
        client_table.compare(f"{PROGRAMS}/venv/bin/python3", replica["socket"], f"http://127.0.0.1:{server.port}", "chat",
                             served=MODEL, adapters=["sql"])
    compare()
    server.divvy("service", "start", "other", "--model=other", f"--listen={server.port}", "--slice=1g.10gb", "--wait=10m",
                 "--", *MockServer(server.folder, "other").command(), user=USER)
    compare()


def test_a_stream_passes_another_keys_batch(site):
    server = site("a100-80gb:1")
    env = {"KEY": "a-key-0123456789", "OTHER_KEY": "another-key-012345", "TOKENS": "20", "PYTHONDONTWRITEBYTECODE": "1"}
    server.shell(f"umask 077; printf '%s\\n' 'batch {env['KEY']}' 'person {env['OTHER_KEY']}' >keys", USER)
    server.start("--slice=2g.20gb", "--model=chat", "--keys=keys")
    server.wait_ready(1)
    client = [f"{PROGRAMS}/venv/bin/python3", pathlib.Path(__file__).with_name("openai_client.py")]
    ahead, behind = json.loads(run(*client, "turns", f"http://127.0.0.1:{server.port}/v1", env=env, timeout=1200).stdout)
    print(f"{ahead} requests of the batch were answered before the chat, and {behind} after it")
    assert ahead < behind and server.divvy("service", "show", "chat")["endpoint"]["turns"] == "on"


@pytest.mark.parametrize("shim, count", [("off", 2), ("on", 1)], ids=["cooperative", "shim"])
def test_it_stays_within_its_share(site, shim, count):
    server = site("a100-40gb:1", "shared", f"sharing: {{shim: {shim}}}")
    neighbor = server.submit(USER, "--gpu-mem=12G", memory="8G", seconds=3600)
    until(lambda: server.pids_on(0), "the neighbor runs", every=1)
    assert "is not told" not in server.start("--gpu-mem=6G", f"--replicas={count}")
    assert all(generates(replica["socket"]) for replica in server.wait_ready(count))
    taken = [engine["memory_bytes"] / GIB for engine in server.engines()[0]]
    assert len(taken) == count and all(4 < gib <= 6 for gib in taken), taken
    assert server.divvy("show", neighbor)["state"] == "running"
    print(f"shares of 6 GiB hold {taken}")


def test_one_replica_spans_two_gpus(site):
    server = site("a100-40gb:4")
    server.start("--gpus=2", engine=["--tensor-parallel-size=2", "--disable-custom-all-reduce"])
    (replica,) = server.wait_ready(1)
    assert generates(server.port)
    used = [gpu for gpu, engines in enumerate(server.engines()) if engines]
    assert len(used) == 2 and used == sorted(part["gpu"] for part in replica["placement"])


def test_a_batch_job_generates_on_a_second_slice(site):
    server = site("a100-80gb:1")
    server.devices_of(server.submit(USER, "--slice=2g.20gb", seconds=3600))
    script = (f"import vllm; llm = vllm.LLM({MODEL!r}, enforce_eager=True, hf_overrides={SHAPE}, **{ENGINE})\n"
              "print('tokens:', [len(one.outputs[0].token_ids) for one in "
              "llm.generate(['a', 'b'], vllm.SamplingParams(max_tokens=5))])")
    job = server.divvy("submit", "--slice=2g.20gb", "--", "python", "-c", script, user=USER)["id"]
    output = server.shell(f"divvy wait {job}; divvy logs {job}", USER).stdout
    assert server.divvy("show", job)["state"] == "completed" and "tokens: [5, 5]" in output, output


def test_without_a_device_filter_the_failure_on_a_second_slice_is_explained(site):
    """vLLM uses the index of the MIG device as that of a GPU, and only a filter allows anything but its UUID."""
    server = site("a100-80gb:1", settings="isolation: none")
    assert "without a device filter, vllm gets its slice as a UUID" in server.start("--replicas=2", "--slice=2g.20gb", method="spawn")
    reason = server.wait_failure()
    assert "NVMLError_InvalidArgument" in reason, server.shell("cat chat.*.log", USER).stdout
    assert "it needs a whole or a shared GPU" in server.diagnose(reason)
    until(lambda: any(replica["state"] == "ready" for replica in server.replicas()), "the first slice serves", every=2)
    assert generates(server.port)


def test_a_context_that_does_not_fit_is_named_as_the_cause(site):
    server = site("a100-80gb:1")
    server.start("--slice=1g.10gb", engine=["--max-model-len=8192", "--kv-cache-memory-bytes=1000000"])
    reason = server.wait_failure()
    assert re.search(r"ValueError: .* available KV cache memory .*max_model_len", reason), reason
    assert "Add --max-model-len auto" in server.diagnose(reason)
    print(reason)


def test_the_advised_option_fits_the_context_to_the_memory(site):
    server = site("a100-80gb:1")
    server.start("--slice=1g.10gb", engine=["--max-model-len=auto", "--kv-cache-memory-bytes=1000000"])
    server.wait_ready(1)
    assert generates(server.port)
    assert 0 < request(server.port, "/v1/models").json()["data"][0]["max_model_len"] < 8192
