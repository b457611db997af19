"""Jobs are stopped and run again only through src/daemon/jobs/stop.h and src/supervise/stops.h.

A new rule belongs in src/core/job/stop.h, whose unit test lists the rules. This test finds code that goes around it.
"""
import re

import pytest

from source_tree import ROOT

DAEMON, SUPERVISOR = ROOT / "src/daemon", ROOT / "src/supervise"

# For each way to end work or to repeat it: the files that may use it, and why.
USERS = {
    r"\bJOB_EV_STOP\b": {"jobs/stop.c": "the one path"},
    r"->requeue = ": {"jobs/stop.c": "the one path"},
    r"\bNEXT_RUN_(AFTER_STOP|REQUESTED)\b": {"jobs/stop.c": "the one path"},
    r"\.no_requeue\b|\.requeue_on_fault\b": {"jobs/stop.c": "the one path"},
    r"\bjobdir_stop\(": {
        "attempts/attempts.c": "passes on job_stop_request, or withdraws an attempt that no supervisor has",
        "attempts/recover_inconsistent_state.c": "STOP_UNKNOWN_ATTEMPT, which has no job",
        "sharing/mps_servers.c": "an MPS server is no job",
    },
    r"\b(cgroup_kill|cgroup_signal|env_tracking_signal)\(": {
        "attempts/orphans.c": "STOP_SUPERVISOR_LOST",
        "sharing/mps_server_launch.c": "an MPS server is no job",
    },
    r"\bsharing_signal_process\(": {
        "sharing/interactive_oom_kill.c": "STOP_GPU_SHARE, for one process",
        "sharing/recalls.c": "the owner's --recall-signal",
    },
    r"\bkill\([^,]*, (?!0\))|\bSYS_pidfd_send_signal\b": {
        "sharing/interactive_oom_kill.c": "sharing_signal_process",
        "sharing/arbiters.c": "an arbiter is no job",
        "users/nss_workers.c": "a child of divvyd",
        "leases/monitor.c": "processes that outlive their lease",
        "unmanaged/terminate.c": "the administrator's rule for processes outside jobs",
    },
}


@pytest.mark.parametrize("pattern", USERS)
def test_no_stop_bypasses_the_rules(pattern):
    found = {str(path.relative_to(DAEMON)) for path in DAEMON.rglob("*.c")
             if path.parent.name != "store" and re.search(pattern, path.read_text())}
    assert found == set(USERS[pattern])


@pytest.mark.parametrize("function, definer", [("attempt_terminate", "attempt.c"), ("attempt_send_signals", "attempt.c"),
                                               ("attempt_end_grace", "attempt.c"), ("tree_kill_task", "process_tree.c"),
                                               ("task_stop_begin", "task_stop.c")])
def test_the_supervisor_stops_only_with_an_explanation(function, definer):
    assert {path.name for path in SUPERVISOR.rglob("*.c") if f"{function}(" in path.read_text()} == {"stops.c", definer}
