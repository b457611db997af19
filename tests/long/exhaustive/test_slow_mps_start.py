"""An MPS server may take longer to start than a command to a running one."""

import shutil

import harness


def test_a_daemon_may_be_silent_while_its_server_starts(box):
    box.machine.up("rtx4090")
    control = box.machine.folder / "root/usr/bin/nvidia-cuda-mps-control"
    simulated = box.folder / "bin" / control.name
    simulated.parent.mkdir()
    shutil.copy(control, simulated, follow_symlinks=False)
    harness.write_program(
        control,
        f"""#!/bin/bash
[ $# = 0 ] || exec -a "$0" '{simulated}' "$@"
read -r command
case $command in get_server_status*) ! /bin/mkdir '{box.folder}/delayed' 2>/dev/null || /bin/sleep 17 ;; esac
exec -a "$0" '{simulated}' <<<"$command"
""",
    )
    box.divvy.configure("cards: {default: {pool: queue, mode: shared}}\n")
    box.divvy.start()
    job = box.divvy.submit("--mps", "--gpu-mem", "2G", "--", "divvy-probe", "--seconds", "0")
    assert box.divvy.wait(job, 2 * harness.PATIENCE)["state"] == "completed"
    assert (box.folder / "delayed").exists()
