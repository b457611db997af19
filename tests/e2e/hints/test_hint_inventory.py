"""Every command that a message suggests is run by a session in this directory, or is listed here."""
import json
import os
import re

import harness
import shell_sessions
from suggested_commands import commands_in, pattern, suggested

# Commands that need more than a session has, by their beginning, and the test that runs them.
ELSEWHERE = {
    "divvy --host % slurm conf": "../long/slurm/test_faults.py",
    "divvy --host": "cli/test_several_servers.py",
    "divvy attach --resume": "jobs/test_resume.py",
    "divvy bench": "sharing/test_bench.py",
    "divvy change %% --account": "scheduling/test_bookings.py",
    "divvy filter dry-run": "admin/test_host_filter.py",
    "divvy filter install": "admin/test_host_filter.py",
    "divvy kubernetes": "kubernetes/test_kubernetes_check.py",
    "divvy maintenance end --verify": "health/test_verify.py",
    "divvy queue --root": "admin/test_personal_queue.py",
    "divvy run --keep-on-hangup": "jobs/test_resume.py",
    "divvy service restart % --force": "services/test_failing_requests.py",
    "divvy slurm conf": "slurm/test_slurm_diff.py",
    "divvy slurm": "slurm/test_slurm.py",
    "divvy start --root": "recovery/test_backup_command.py",
    "divvy verify": "health/test_verify.py",
    "divvy web": "web/test_web_server.py",
    "export LD_LIBRARY_PATH": "admin/test_real_hosts.py",
    "scancel --full": "../long/slurm/test_login.py",
    "sinfo -R": "../long/slurm/test_outages.py",
    "srun --jobid": "../long/slurm/test_login.py",
}
# Text that is not meant to be typed as it stands, and the files that have it.
NOT_SUGGESTED = {
    "-E docker": "container.c",
    'divvy "$@" queue --mine ...': "remove_script.c",
    'divvy "$@" show | grep -qF "$needle" ...': "remove_script.c",
    "divvy >/dev/null || { echo '%' >&2 ...": "hosts.c",
    "divvy advise --jobs": "advice_text.c",
    "divvy change modify ...": "submit.c",
    "divvy command line ...": "complete.c",
    "divvy failed ...": "ssh.c",
    "divvy gpus --json --root": "slurm_cluster.c",
    "divvy health clear": "health.c",
    "divvy layout apply": "layout_standalone.c",
    "divvy layout check": "layout.c",
    "divvy layout plan": "advice_text.c",
    "divvy mig-parted": "mig_parted.c",
    "divvy queue --mine --json ...": "remove_script.c",
    "divvy resume may ...": "pause_progress.c",
    "divvy run": "job_options.c resumable_option.c run_subcommand.c",
    "divvy service list --json ...": "remove_script.c",
    "divvy show": "resize_requests.c",
    'divvy show "$id" | head -n 100 ...': "mail.c",
    'divvy show --json | grep -qF "$needle" ...': "remove_script.c",
    "divvy submit": "definition.c trace_notes.c",
    "divvy top show ...": "gpu_rules.c",
    "divvy-sim card %/%": "machine_create.c",
    "srun %=% --pty bash": "salloc.c",
    "srun ... &": "options.c",
    "unset BASH_ENV": "batch_script_source.c",
}
# Programs of other projects that no session can run, because they change the machine or need hardware, a
# cluster or another host. The tests below check what they can; tests/peers/test_nvidia_smi.py runs nvidia-smi.
OTHER_PROGRAMS = """
    apt dnf dkms dracut snap ubuntu-drivers update-initramfs modprobe rmmod
    systemctl journalctl loginctl coredumpctl dmesg sh groupadd usermod
    nvidia-smi nvidia-ctk nvidia-modprobe /usr/lib/nvidia/sriov-manage lspci fuser ldconfig
    docker podman crictl kubectl helm slurmd ssh cp echo ln ls rm
""".split()
# Slurm's own commands for a node; Divvy's scontrol is run by the sessions.
OTHER_COMMANDS = ("scontrol show node", "scontrol update nodename=")

HELP = """Messages suggest these commands, and no test runs them:

{}

Add a session to a file tests/e2e/hints/*.session that provokes the message and follows it:

    == a held job is released [slow]
    $ divvy submit --hold -- true
    $ divvy why 1
    > divvy release 1
    $ divvy wait 1

"$" runs a command, and ">" runs one that the last output suggests; tests/lib/shell_sessions.py has the rest.
If a session cannot run the command, or the text is no suggestion, use one of the lists in this file."""


def unlisted():
    for template, places in sorted(suggested().items()):
        places = [one for one in places if os.path.basename(one).partition(":")[0] not in NOT_SUGGESTED.get(template, "").split()]
        if places and not template.startswith((*ELSEWHERE, *OTHER_COMMANDS)) and template.split()[0] not in OTHER_PROGRAMS:
            yield template, places[0]


def of_program(*programs):
    return [template.removesuffix(" ...") for template in suggested() if template.split()[0] in programs]


def test_every_suggested_command_is_run():
    commands = "\n".join(command for session in shell_sessions.read() for command in session.commands())
    missing = [f"    {template}    ({place})" for template, place in unlisted() if not pattern(template).search(commands)]
    if missing:
        raise harness.Failed(HELP.format("\n".join(missing)))


def test_commands_are_told_from_sentences():
    assert list(commands_in("no gpu% here; divvy gpus lists the GPUs. To add one: sudo divvy pool gpu% queue, or "
                            "see 'divvy book remove 4'; divvyd is down; run: modprobe nvidia")) == [
        "divvy gpus ...", "divvy pool gpu% queue", "divvy book remove 4", "modprobe nvidia"]
    assert not pattern("divvy layout apply").search("divvy layout apply lab.yaml")


def test_the_lists_are_current():
    assert [one for one in NOT_SUGGESTED if one not in suggested()] == []
    assert [one for one in OTHER_PROGRAMS if not of_program(one)] == []
    for beginning, file in ELSEWHERE.items():
        text = (harness.SOURCE / "tests/e2e" / file).read_text()
        templates = [one for one in suggested() if next((key for key in ELSEWHERE if one.startswith(key)), None) == beginning]
        words = {word for one in templates for word in one.split()[1:] if re.fullmatch(r"[a-z-]+", word)}
        assert templates and [word for word in words if not re.search(rf'[" ]{word}[" ]', text)] == [], file


def test_commands_of_other_programs_are_valid_shell():
    whole = [one for one in suggested() if one.split()[0] in OTHER_PROGRAMS and not one.endswith((" ...", ">"))]
    harness.run("bash", "-n", "-c", "\n".join(f"({one})" for one in whole))


def test_suggested_units_and_modules_exist():
    for command in of_program("systemctl", "journalctl"):
        assert re.match(r"journalctl|systemctl (daemon-reload|enable|reload|restart|start|status|stop|try-restart)\b", command)
        for unit in re.findall(r"\bdivvy[\w-]*", command):
            text = (harness.SOURCE / f"dist/systemd/{unit}.service.in").read_text()
            assert "[Install]" in text or " enable " not in command, command
            assert "ExecReload=" in text or " reload " not in command, command
    modules = {command.split()[-1].replace("-", "_") for command in of_program("modprobe", "rmmod")}
    assert modules <= {"nvidia", "nvidia_drm", "nvidia_uvm", "nvidia_vgpu_vfio"}


def test_suggested_kubernetes_patches_and_manifests_are_valid():
    commands = "\n".join(of_program("kubectl"))
    patches, manifests = re.findall(r"-p '(.*)'", commands), re.findall(r"-k /usr/share/divvy/(\S+)", commands)
    assert patches and all(json.loads(patch.replace(":%", ":{}")) for patch in patches)
    assert manifests and all((harness.SOURCE / "dist" / one / "kustomization.yaml").exists() for one in manifests)
