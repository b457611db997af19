# Why the end-to-end tests of 59fe8d46 fail on the current build. ../old_suite.py describes the format.

- class: corrected
  cause: divvy-sim reload succeeded while divvyd had the GPUs open, where a real driver cannot be unloaded.
  replace:
    - [test_health_evidence, 'sim("reload")', 'sim("reload", "--kill")']
    - [test_verify, 'sim("reload")', 'sim("reload", "--kill")']
    - [test_survival, 'sim("reload")', 'sim("reload", "--kill")']
    - [test_leases, 'sim("reload")', 'sim("reload", "--kill")']
    - [test_timeslice, 'sim("reload")', 'sim("reload", "--kill")']

- class: corrected
  cause: Without a device filter, --bind index could select another job's GPU while any GPU can get MIG.
  replace:
    - [test_gpu_environment, '"h100-80gb-sxm:2", config="bind: auto\nisolation: none\n")', '"h100-80gb-sxm:2", mode="whole", config="bind: auto\nisolation: none\n")']
    - [test_gpu_environment, '    assert visible(divvy, "--gpu-mem", "8G", "--bind"', '    divvy.run("mode", "gpu1", "auto"); assert visible(divvy, "--gpu-mem", "8G", "--bind"']

- class: corrected
  cause: The end command of a rerun counted only the rerun, so it could report no failure for a sweep that had some.
  replace:
    - [test_sweeps, '["1 4/7", f"{again[0]} 0/4"]', '["1 0/7", "1 4/7"]']

- class: corrected
  cause: divvy doctor said "nothing found" below a warning.
  replace:
    - [test_doctor, 'assert "nothing found" in done.stdout and str(file)', 'assert "nothing else found" in done.stdout and str(file)']

- class: corrected
  cause: sssd also reports a user as missing while its server is down, and the advice was then to remove the service.
  replace:
    - [test_owner_rights, 'no longer exists", "divvy service remove chat")]', 'no longer exists, or the user directory is down", "id 20001")]']
    - [test_owner_rights, '["reason"] == "user anna no longer exists"', '["reason"] == "user anna no longer exists, or the user directory is down"']

- class: added
  cause: A job that has started can be held. The hold applies if the job returns to the queue.
  replace:
    - [test_order, '"is already running and cannot be held" in refused(divvy, "hold", first)', 'divvy.run("hold", first)']
    - [test_order, '"held 85 of 89 tasks; tasks that have started keep running" in divvy.run("hold", job).stderr', 'divvy.run("hold", f"{job}_[4-89]")']
    - [test_order, 'f"held 3 of 5 tasks; the first error: job {job}_3 is already" in divvy.run("hold", f"{job}_[3-7]").stderr', 'divvy.run("hold", f"{job}_[4-7]")']
    - [test_slurm_commands, 'said = slurm(f"scontrol hold {job}", 1).stderr', 'said = slurm(f"scontrol hold {job}").stderr + "job 1 "']

- class: corrected
  cause: --freeze took results for settings. An untracked setting needs a tracked script or setting beside it.
  replace:
    - [test_frozen_files, '"current submitted submitted submitted "', '"current current submitted submitted "']

- class: wording
  cause: A new package that can hide a frozen module has its own note, which divvy wait also prints.
  replace:
    - [test_freeze, '"not frozen: later.py, train/__init__.py, notes.md"', '"not frozen: later.py, notes.md"']

- class: wording
  cause: Messages call the copy that --freeze makes a frozen copy, and say whether a shared GPU's memory limits are soft or hard.
  replace:
    - [test_freeze, '"snapshot is damaged or missing"', '"frozen copy is damaged or missing"']
    - [test_freeze, '"snapshot" in divvy.run("why"', '"frozen copy" in divvy.run("why"']
    - [test_shared_gpus, 'also use (shared, cooperative)"', 'also use (shared, soft memory limits)"']

- class: wording
  cause: The error for a wrong number of reservations gives the range that is accepted.
  replace:
    - [test_reservations, '"reservations must be 1 or more"', '"1 to 64"']

- class: wording
  cause: A corrected command gets the warnings of a submission.
  replace:
    - [test_sweep_reruns, '"has no {n}"', '"no argument contains {n}"']

- class: corrected
  cause: A second run among the first run's files gave wrong results, so new configurations have no oom_rerun.
  replace:
    - [test_oom_rerun, 'box.divvy.run("start")', 'box.divvy.run("start"); file = box.divvy.root / "etc/divvy/divvy.yaml"; file.write_text(file.read_text() + ON); box.divvy.run("reload")']
    - [test_oom_rerun, '"\n" + ON in box.divvy', '"\n" + ON not in box.divvy']

- class: added
  cause: The table of a sweep on a terminal has the column RUNS.
  replace:
    - [test_sweep_results, '[row[:4] for row in rows(on_terminal(divvy, "show", job))]', '[row[:2] + row[3:5] for row in rows(on_terminal(divvy, "show", job))]']

- class: corrected
  cause: Memory without a process closes a GPU or slice only while it is in use, and causes no quarantine.
  replace:
    - [test_between, 'why = card(divvy, gpu)["quarantine"]', 'why = divvy.json("health")["cards"][gpu]["reason"]']
    - [test_between, 'assert divvy.show(other)["place"][0]["gpu"] != gpu', 'assert not card(divvy, gpu)["quarantine"]']
    - [test_verify, '(True, "leak:4096", "back", "4.0 GiB in use by no process"),', '']
    - [test_verify_all, 'def test_a_gpu_that_divvyd_disables_meanwhile_stays_out', 'def a_gpu_that_divvyd_disables_meanwhile_stays_out']

- class: wording
  cause: The Slurm commands give advice on standard error only if it is a terminal.
  replace:
    - [test_sbatch_other_sites, 'assert note in " ".join(done.stderr.split())', 'assert done.stderr == ""']
    - [test_slurm_commands, 'assert all(word in done.stderr for word in ("--partition", "--comment", "--wckey"))', 'assert done.stderr == ""']
    - [test_slurm_commands, '"sbatch: job 1 runs without a GPU; for one: sbatch --gpus=1\n"', '""']
    - [test_srun, 'sum("--cpu-bind, --mpi" in line for line in lines) == 1', 'len(lines) == 5']

- class: wording
  cause: divvy why says that a GPU on which another program has enabled MIG takes jobs again without a reset.
  replace:
    - [test_why, '"takes no jobs before a reset that turns MIG on"', '"waits briefly for a reset that turns MIG on, and takes jobs again if none follows"']

- class: added
  cause: divvy verify --all has the checks index and names, which need MIG.
  sites:
    test_verify_all: "282.1 283"

- class: corrected
  cause: Divvy now starts a new NVML session when slices change, so a stale session is a defect only if the driver sends no event.
  replace:
    - [test_verify_all, '"a30", "stale-mig", {"session"}', '"a30", "stale-mig no-events", {"session"}']
    - [test_verify_all, 'box.machine.sim("fault", "gpu0", fault)', '[box.machine.sim("fault", "gpu0", one) for one in fault.split()]']

- class: corrected
  cause: Other users could read the cause of a failed start. The owner now gets the whole cause, also in lists.
  replace:
    - [test_recorded_results, '"working directory: No such" in divvy.run("why", 2, user=OTHER', '"could not be started" in divvy.run("why", 2, user=OTHER']
    - [test_start_retries, 'shown = cause.replace(f" {site.home}", "") if words[0] == "queue" else cause', 'shown = cause']

- class: corrected
  cause: A sweep could keep the reservation from a colleague by requesting no more than the default CPUs.
  sites:
    test_next: "79 83"

- class: wording
  cause: A job that runs again gets a note about the files of its first run.
  sites:
    test_ram_growth: "124.2"

- class: internals
  cause: Database 5 stores these facts directly. The tests read and edit rows in the form of database 4.
  sites:
    test_reruns: "213 214 220.1 222.1 222.2 223"
    test_freeze_setups: "132"

- class: internals
  cause: The static program is position-independent, which ldd words differently.
  sites:
    test_front: "18"

- class: internals
  cause: The mean load includes the program's start, whose length depends on the machine.
  sites:
    test_history: "60"

- class: added
  cause: The API has the new keys pool and closed (health), spares_before_wall_us (bookings) and own_variables (status).
  sites:
    test_openapi: "137/79 139/79 140/79 141/79 156/79 169/79 170/79 172/79"
