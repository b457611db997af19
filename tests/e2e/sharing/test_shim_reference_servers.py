"""The CUDA shim on the reference servers, enabled as the manual says."""
import pytest

from harness import until
from shim_jobs import GIB, total_seen

pytest.register_assert_rewrite("reference_server")
from reference_server import Server  # noqa: E402

pytestmark = pytest.mark.root
# As vLLM does.
TAKES_90_PERCENT = """total=$(divvy-probe --json | sed 's/.*"total_bytes": \\([0-9]*\\).*/\\1/')
exec divvy-probe --json --mem $((total * 9 / 10 / 1048576))M --seconds 600"""


def enable_shim(server):
    server.shell("echo 'sharing: {shim: on}' >>/etc/divvy/divvy.yaml && sudo divvy reload")


def run_90_percent(server, user, gpus, *options):
    """Starts the job in a 6 GB share, and checks that the rest of the share is all that is left."""
    def largest():
        return [p["memory_bytes"] for gpu in gpus for p in server.cards()[gpu]["processes"] if p["memory_bytes"] > 5 * GIB]
    before = len(largest())
    job = server.divvy("submit", "--gpu-mem", "6G", *options, "--", "sh", "-c", TAKES_90_PERCENT, user=user)["id"]
    until(lambda: len(largest()) > before, "the job has its memory", every=0.1)
    until(lambda: server.divvy("show", job)["state"] == "running", "divvyd knows of its start")
    assert max(largest()) <= 6 * GIB
    assert total_seen(server.shell(f"divvy logs {job}", user).stdout) == 6 * GIB
    more = server.shell(f"divvy attach {job} -- divvy-probe --mem 1G", user, check=False)
    assert more.returncode == 2 and "CUDA_ERROR_OUT_OF_MEMORY" in more.stderr
    shown = server.divvy("show", job)
    assert (shown["state"], shown["reason"], shown["sharing"]) == ("running", None, "shared, shim")
    return job


@pytest.mark.slow
def test_lab_runs_programs_that_take_90_percent_of_what_they_see(box):
    users = dict.fromkeys(("user1", "user2"), "nlp-lab")
    with Server(box, "lab") as server:
        server.first_day(users, modes={"gpu2": "shared", "gpu3": "shared"})
        assert "with the CUDA shim" in server.shell("divvy verify --shim", check=False).stdout
        enable_shim(server)
        mine, _ = (run_90_percent(server, user, (2, 3), "--card", "4090") for user in users)
        assert server.shell(f"divvy attach {mine} -- ls /run/divvy-shim/lib", "user1").stdout
        ledger = server.shell(f"true >>$(echo /run/divvy/shim/job.{mine}.1/GPU-*/ledger)", "user2", check=False)
        assert "Permission denied" in ledger.stderr
        server.assert_sound()


def test_rented_uses_the_search_path(box):
    with Server(box, "rented", container=True) as server:
        server.first_day({"user1": "nlp-lab"}, modes={"gpu0": "shared"}, unproved=("neighbour", "no-more"))
        enable_shim(server)
        job = run_90_percent(server, "user1", (0,))
        assert f"/shim/job.{job}.1/lib:" in server.shell(f"divvy attach {job} -- printenv LD_LIBRARY_PATH", "user1").stdout
        server.assert_sound()


@pytest.mark.slow
def test_unified_limits_a_share_of_system_memory(box):
    with Server(box, "unified") as server:
        server.first_day({"user1": "nlp-lab"}, modes={"gpu0": "shared"}, unproved=("memory", "no-more"))
        enable_shim(server)
        run_90_percent(server, "user1", (0,), "--card", "gb10", "--time", "1h")
        server.assert_sound()
