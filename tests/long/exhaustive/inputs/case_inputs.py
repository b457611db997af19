"""case_inputs.py DIR - generates the inputs of tests/long/exhaustive/inputs/cases, and a mig-parted configuration.

tests/long/exhaustive/inputs/cases has the expected result of each file, under the same name.
"""
import pathlib
import sys

import yaml

AT = "2026-05-04T09:00:00"
PRINT_SLICES = 'echo "$DIVVY_SLICES"'
PRINT_DEVICES = 'echo "$CUDA_VISIBLE_DEVICES"'


def lines(*rows):
    return "".join(f"{row}\n" for row in rows)


def sbatch(options, *commands):
    return lines("#!/bin/bash", "#SBATCH --time=1", *(f"#SBATCH --{option}" for option in options.split()), *commands)


def layout(slices, gpu="gpu0"):
    return yaml.safe_dump({"cards": [{"card": gpu, "slices": slices}]})


def mig_entry(slices, devices="all", pci_id=None):
    return {"devices": devices, "mig-enabled": True, "mig-devices": slices,
            **({"device-filter": [pci_id]} if pci_id else {})}


def mig_parted(labels):
    return yaml.safe_dump({"version": "v1", "mig-configs": labels})


def checkpoints_on(name):
    """A program that needs two seconds to save its state after the signal."""
    return lines("import signal, time", f"signal.pthread_sigmask(signal.SIG_BLOCK, [signal.{name}])",
                 'print("training", flush=True)', f"signal.sigwait([signal.{name}])", "time.sleep(2)",
                 'print("checkpoint written")')


TYPED = {
    "bare-days.yaml": lines("usage_retention: 400"),
    "bare-number.yaml": lines("kill_wait: 30"),
    "check-says-yes.yaml": lines("pam: on"),
    "other-times.yaml": lines("default_time: 90min"),
    "tab-indent.yaml": lines("node:", "\tcpus: 4"),
    "upper-case-card.yaml": layout({"1g.10gb": 2}, "GPU0"),
    "bom-job.sh": "\ufeff" + sbatch("", "echo hello"),
    "crlf-job.sh": sbatch("gpus=1", "echo hello").replace("\n", "\r\n"),
    "gres-shard.sh": sbatch("gres=shard:2", PRINT_DEVICES),
    "gres-with-other.sh": sbatch("gres=tmpdisk:50,gpu:1", PRINT_DEVICES),
    "lower-case-mark.sh": lines("#!/bin/sh", "#divvy --gpus 1", PRINT_DEVICES),
    "shell-in-batch.txt": lines("-- echo words | wc"),
    "trace-date-serial.csv": lines("user,gpus,submitted,run", "anna,1,46146.375,3600", "anna,1,46146.4167,60"),
    "trace-empty-row.csv": lines("user,gpus,submitted,run", ",,,", f"anna,1,{AT},3600"),
    "trace-header-space.csv": lines("user, gpus, submitted, run", f"anna,2,{AT},7200"),
    "trace-memory-no-unit.csv": lines("user,gpu_mem,submitted,run", f"anna,40,{AT},60"),
    "trace-no-seconds.csv": lines("user,gpus,submitted,run", "anna,2,2026-05-04 09:00,1800"),
    "trace-semicolons.csv": lines("user;gpus;submitted;run", f"anna;4;{AT};900"),
    "trace-trailing-space.csv": lines("account,gpus,submitted,run", f"nlp ,1,{AT},3600", f"nlp,2,{AT},1800"),
}

MIG = {
    **{f"{name}.sh": sbatch(f"gres={gres}", PRINT_SLICES) for name, gres in {
        "card-kind": "gpu:a100:1", "shard": "shard:8", "type-short": "gpu:a100_1g.10gb:1",
        "type-several": "gpu:a100_1g.10gb:3", "with-scratch": "gpu:1,lscratch:5"}.items()},
    "configmap.yaml": yaml.safe_dump({"apiVersion": "v1", "kind": "ConfigMap", "data": {"config.yaml": mig_parted(
        {"lab": [mig_entry({"2g.20gb": 3}, [0]), mig_entry({"4g.40gb": 1}, [1])]})}}),
    "filter-short.yaml": mig_parted({"lab": [mig_entry({"1g.18gb": 2}, pci_id="0x2335")]}),
    "filter-swapped.yaml": mig_parted({"lab": [mig_entry({"1g.18gb": 2}, pci_id="0x10DE2335")]}),
    "ids.yaml": layout([14] * 3 + [15]),
    "shared-instance.yaml": layout([f"1c.3g.40gb@4.{index}" for index in range(3)]),
    "sacct-types.txt": lines("JobID|User|Submit|Start|End|State|AllocTRES", *(
        f"{job}|user{job}|{AT}|{AT}|2026-05-04T11:00:00|COMPLETED|gres/gpu=1,gres/gpu:a100_1g.10gb=1"
        for job in (1, 2, 3))),
}

SLURM = {
    "array-srun-output.sbatch": sbatch(
        "array=1-3 gpus=1 job-name=grid", 'srun -o %x-%A_%a-%t.step echo "run $SLURM_ARRAY_TASK_ID"',
        "srun -o s-%j-%t-%n-%N-%u-%s-%J-%%-%3t.step pwd"),
    "buffered.py": lines("import time", 'print("epoch 0")', "time.sleep(600)"),
    "ddp-scontrol.sbatch": sbatch(
        "ntasks-per-node=2 gres=gpu:2 output=ddp-%j.log",
        'echo "addr=$(scontrol show hostnames "$SLURM_JOB_NODELIST") port=$((29500 + SLURM_JOB_ID))'
        ' world=$((SLURM_NNODES * SLURM_NTASKS_PER_NODE))"', "srun divvy-probe"),
    "dead-class.yaml": lines("qos: {urgent: {priority: 5, preempts: [spare]}, spare: {charge: 0.5}}"),
    "gpu-in-list.sbatch": sbatch("gres=gpu:1,tmpdisk:50 output=list-%j.log",
                                 'IFS=,; set -- $CUDA_VISIBLE_DEVICES; echo "cards: $#"'),
    "gres-and-per-task.sbatch": sbatch("gres=gpu:4 ntasks-per-node=4 gpus-per-task=1 output=both-%j.log",
                                       "srun sh -c 'echo sees $CUDA_VISIBLE_DEVICES'"),
    "host-oom.sbatch": sbatch("gpus=1 mem=100M", "python3 -c 'bytearray(1 << 30)'", "echo continued"),
    "launcher-4ranks.sbatch": sbatch(
        "constraint=a100 partition=gpu wckey=lab gpus-per-node=4 ntasks-per-node=4 open-mode=append "
        "output=%j_0_log.out error=%j_0_log.err",
        "srun --unbuffered -o %j_%t_log.out -e %j_%t_log.err sh -c 'echo rank=$SLURM_PROCID'"),
    "packed-steps.sbatch": sbatch(
        "ntasks=4 gres=gpu:4 output=packed-%j.log",
        *["srun --exclusive -n 1 --gres=gpu:1 sh -c 'echo cards=$CUDA_VISIBLE_DEVICES | tee -a started;"
          " until [ $(wc -l <started) = 4 ]; do sleep 0.1; done' &"] * 4, "wait"),
    "ranks-lightning-env.sbatch": sbatch(
        "ntasks-per-node=2 gres=gpu:2 output=ranks-%j.log",
        'echo "per node: $SLURM_NTASKS_PER_NODE, world: $SLURM_NTASKS"',
        "srun sh -c 'echo rank $SLURM_PROCID: per node $SLURM_NTASKS_PER_NODE'"),
    "save-in-wrapper.sh": lines("#!/bin/bash", "python3 save-on-term.py", "exit $?"),
    "save-on-term.py": checkpoints_on("SIGTERM"),
    "signal-steps-only.sbatch": sbatch("gpus=1 signal=USR1@50 output=steps-%j.log",
                                       f"srun python3 -c '{checkpoints_on('SIGUSR1')}'",
                                       'echo "after the program: $?"'),
    "sweep_submitit.py": """import time
import submitit

pool = submitit.AutoExecutor("runs")
pool.update_parameters(timeout_min=5, gpus_per_node=1, mem_gb=1, slurm_array_parallelism=3)
print("one", pool.submit(abs, -42).result())
print("array", [job.result() for job in pool.map_array(abs, range(2, 11, 2))])
print("fails", type(pool.submit(int, "NaN").exception()).__name__)
pool.update_parameters(tasks_per_node=2, gpus_per_node=2)
print("ranks", pool.submit(lambda: ((env := submitit.JobEnvironment()).global_rank, env.num_tasks)).results())
job = pool.submit(time.sleep, 600)
job.cancel()
while not (state := job.watcher.get_state(job.job_id, "force")).startswith("CANCELLED"):
    time.sleep(0.2)
print("cancelled", state)
""",
    "two-kinds.sbatch": sbatch("gres=gpu:a100:2 output=kinds-%j.log", "divvy-probe"),
}

# By PCI ID (A100 40 GB, A100 80 GB, A30, H200): the most instances of a profile that fit.
PROFILES = {
    "0x20B010DE": {"1g.5gb": 7, "2g.10gb": 3, "3g.20gb": 2, "7g.40gb": 1},
    "0x20B210DE": {"1g.10gb": 7, "2g.20gb": 3, "3g.40gb": 2, "7g.80gb": 1},
    "0x20B710DE": {"1g.6gb": 4, "2g.12gb": 2, "4g.24gb": 1},
    "0x233510DE": {"1g.18gb": 7, "2g.35gb": 3, "3g.71gb": 2, "7g.141gb": 1},
}
MIG_PARTED = {"config-default.yaml": mig_parted({
    **{f"all-{name}": [mig_entry({name: count}, pci_id=pci_id)]
       for pci_id, counts in PROFILES.items() for name, count in counts.items()},
    "all-mixed": [mig_entry(dict.fromkeys(list(counts)[:-1], 1), pci_id=pci_id) for pci_id, counts in PROFILES.items()],
})}

if __name__ == "__main__":
    for group, files in {"typed": TYPED, "mig": MIG, "slurm": SLURM, "mig-parted": MIG_PARTED}.items():
        directory = pathlib.Path(sys.argv[1], group)
        directory.mkdir(parents=True)
        for name, text in files.items():
            (directory / name).write_bytes(text.encode())
