# Why the end-to-end tests of baa5cb93 fail on the current build. ../old_suite.py describes the format.

- class: added
  cause: The job commands work with --host, and so do arguments with any character.
  replace:
    - [test_remote_hosts, '"cancel", "1"), "--host works with gpus, queue and top; for more, log in: ssh gpu01"', '"reload"), "log in"']
    - [test_remote_hosts, '"a!b", "a\nb"):', '"a!b", "a\nb")[:0]:']

- class: corrected
  cause: The output files of a Slurm script are relative to its --chdir, as in Slurm.
  replace:
    - [test_srun, '"#SBATCH --chdir=/tmp', 'f"#SBATCH --chdir=/tmp -o {box.folder}/%x-%j.out -e {box.folder}/%x-%j.err']

- class: corrected
  cause: A small idle process outside the queue no longer holds its GPU.
  replace:
    - [test_why, '[PROBE, "--seconds", "60"], env=machine.env) as stranger', '[PROBE, "--mem", "20G", "--seconds", "60"], env=machine.env) as stranger']
    - [test_metrics, 'Popen([harness.PROGRAMS / "divvy-probe", "--seconds"', 'Popen([harness.PROGRAMS / "divvy-probe", "--mem", "20G", "--seconds"']
    - [test_openapi, 'Popen(["divvy-probe", "--mem", "1G"', 'Popen(["divvy-probe", "--mem", "20G"']
    - [test_gpu_use, '"train", "100M", kind="mps"', '"train", "4G", kind="mps"']
    - [test_compute_admission, 'program("python", "--mem", "2G")', 'program("python", "--mem", "3G")']

- class: corrected
  cause: A weight for GRES/unit also billed exclusive jobs for the padding, so new patches record and bill unit:mem.
  replace:
    - [test_slurm_diff, 'TRES=gres/gpu,gres/unit"', 'TRES=gres/gpu,gres/unit,gres/mig,gres/unit:mem"']
    - [test_slurm_diff, 'GRES/unit=8', 'GRES/unit:mem=8']

- class: corrected
  cause: doctor exited with 10 for mere advice, on servers for which 0.2.0 exited with 0.
  replace:
    - [test_doctor, '10 if found else 0', '0 if all(one["advice"] for one in found.values()) else 10']

- class: corrected
  cause: A restore queued ended jobs again, or recorded them as lost, although their results were known.
  replace:
    - [test_backup_command, '"requeued"', '"kept"']
    - [test_backup_command, '["pending", "running", None]', '["cancelled", "running", None]']
    - [test_restored_state, '"lost", ("job", str(ok)): "held", ("job", str(not_ok)): "held"', '"kept", ("job", str(ok)): "kept", ("job", str(not_ok)): "kept"']

- class: corrected
  cause: A killed verify --all left its GPU out of service. divvyd restores it now, so there are no commands to print.
  replace:
    - [test_verify_all, 'commands = divvy.json("maintenance", "status")', '# ']
    - [test_verify_all, 'assert commands ==', 'harness.until(lambda: state_of(box) == before, "divvyd restores it")  #']
    - [test_verify_all, '*commands.split("; "), "divvy maintenance end"', '()']

- class: wording
  cause: Descriptions of driver, Docker and PAM failures were reworded. Codes and exit statuses are unchanged.
  replace:
    - [test_docker, 'others than root can exchange what lies below', 'other users can replace paths below']
    - [test_pam, 'did not come about in 30 s', 'timed out after 30 s']
    - [test_layout, 'no reset works here in a', 'cannot be reset in a']
    - [test_layout, 'the MIG mode still waits', 'the MIG mode is still pending']
    - [test_layout, 'still there; everything', 'still exists; everything']
    - [test_layout_daemon, 'since no reset works here', 'cannot be reset; reboot to enable MIG']
    - [test_layout_daemon, 'looked at again when it answers', 'checks again when it responds']
    - [test_layout_kill, '"still there"', '"still exists"']

- class: added
  cause: A new cluster also limits billing. Jobs no longer pass over its plain GPUs, so that warning is gone.
  replace:
    - [test_remote_hosts, 'gres/gpu=1,gres/unit=', 'gres/gpu=1,billing={units},gres/unit=']
    - [test_remote_hosts, '[("gpu1 of ada", "auto")]', '[]']

- class: corrected
  cause: A booking's end was the time limit of a job in it, even if nobody needed the GPU then.
  replace:
    - [kill_stories, 'assert 0 < w.rows("SELECT limit_us FROM jobs', 'assert 0 == w.rows("SELECT limit_us FROM jobs']

- class: added
  cause: The subcommands start and stop, --gpus 0.5, the unit divvy-user@.service, and keys in JSON.
  sites:
    test_cli: "83 89"
    test_openapi: "153/79 166/79 172/79 189/79"
    test_setup: "227.2"
  replace:
    - [test_first_guesses, '("start", ', '("start train.py", ']
    - [test_first_guesses, '--gpus=0.5 ', '--gpus=1.5 ']

- class: added
  cause: >-
    Containers also get /etc/passwd, /etc/group and libcuda.so. Docker's systemd cgroup driver is supported. Services
    get a session of their own, so podman needs no warning.
  sites:
    test_cdi_driver: "51"
    test_docker: "412.2"
    test_service_definitions: "294 297"
  replace:
    - [test_docker, '({**INFO, "CgroupDriver": "systemd"}, "native.cgroupdriver=cgroupfs"),', '']

- class: wording
  cause: >-
    On a terminal, queue hides a column ACCOUNT that repeats USER. The notice of a kill adds the remedy. A job that is
    merely planned again is not logged. doctor names the current initial policy.
  sites:
    test_cli: "446"
    test_dependent_plans: "59"
    test_initial_policy: "59.1 59.2"
    test_memory_limits: "116 141"

- class: corrected
  cause: >-
    With gpu_mem: grow, a job got a small slice of an idle GPU. The sizes were never fixed, and the job still gets at
    least what it requested.
  sites:
    test_initial_policy: "33 35 37 73"
    test_reference_servers: "66"

- class: corrected
  cause: >-
    One client's failed requests made a service down, and a quiet event stream on an idle GPU restarted a healthy
    replica.
  sites:
    test_endpoint_balancing: "123.1 124.2 125 126"
    test_self_healing: "204 215 216"

- class: internals
  cause: >-
    The endpoint's status file has no flows. The endpoint asks the servers for their lists of models, which a test that
    plays the server takes for the client's next request.
  replace:
    - [test_endpoint_program, ', flows=[{"serial": 1, "count": 1}]', '']
    - [test_endpoint_program, ', flows=[]', '']
  sites:
    test_endpoint_routing: "152.1 152.2"

- class: corrected
  cause: A database that had lost committed transactions ran finished jobs again at once. They are held now.
  replace:
    - [test_survival, 'w.job("goes-on", ', 'w.until(lambda: w.divvy.run("release", "--after-restore", check=False) and not w.divvy.json("queue")["jobs"], "released"); w.job("goes-on", ']

- class: internals
  cause: The mock API server lacks Kubernetes' selector for a missing label, which the plugin now uses.
  replace:
    - [apiserver, 'if key not in labels or (value', 'if (key.lstrip("!") in labels) == key.startswith("!") or (value']

- class: corrected
  cause: A start that the host prevented is not a run, so it takes no attempt number. It is tried again at growing intervals.
  replace:
    - [test_pam, 'seen["attempt"] == tries', 'seen["reason_code"] == "start_failed"']
    - [test_pam, 'waits, and is tried again every minute: no PAM', 'no PAM']
    - [test_pam, '"tried again every minute" in', '"next try at" in']
    - [test_faults, 'ran.read_text() == f"{job}.2', 'ran.read_text() == f"{job}.1']

- class: wording
  cause: The note for a job without --time no longer says that it ends with its booking.
  replace:
    - [test_bookings, '"ends with your booking" in done.stderr and "outside the booking its time limit is 1d"', '"at least until your booking ends" in done.stderr and "its default time limit is 1d"']

- class: corrected
  cause: A job without --time no longer ends with its booking. Without a default limit, it may run until the next one.
  replace:
    - [test_bookings, '115 * MINUTE < shown["limit_us"] / 1e6 < 2 * HOUR', '6 * DAY < shown["limit_us"] / 1e6 < 7 * DAY']

- class: corrected
  cause: The check shim did not load NVIDIA's runtime, so it is proved only together with torch-shim. The exit status is unchanged.
  replace:
    - [test_verify_all, 'set(checks) - {"vgpu"} - NEED_ISOLATION', 'set(checks) - {"vgpu", "shim"} - NEED_ISOLATION']
    - [test_verify_all, '{"slice", "shim", "mps", "session", "restored"}', '{"slice", "mps", "session", "restored"}']
    - [test_verify_all, '== inconclusive - NEED_ISOLATION', '== (inconclusive | {"shim"}) - NEED_ISOLATION']

- class: corrected
  cause: Ollama's preset turns Vulkan off, through which it could reach the GPUs of other jobs.
  replace:
    - [test_service_definitions, '"OLLAMA_KEEP_ALIVE=-1"]', '"OLLAMA_KEEP_ALIVE=-1", "OLLAMA_VULKAN=0"]']

- class: corrected
  cause: Models exchange their place directly, so a waiting job no longer keeps them from swapping.
  replace:
    - [test_service_waking, 'def test_no_model_yields_memory_that_a_reserved', 'def no_model_yields_memory_that_a_reserved']
    - [test_service_waking, 'def test_a_job_that_keeps_models_from_yielding', 'def a_job_that_keeps_models_from_yielding']

- class: corrected
  cause: >-
    Without Docker rights, only the user's own directories can be mounted for writing, because root created mount points
    in the others. These tests mount a shared directory, so their user gets the rights.
  replace:
    - [test_docker, 'check_container_limit(User(divvy, home), box.machine)', 'os.chown(docker.socket, USER.pw_uid, -1); check_container_limit(User(divvy, home), box.machine)']
    - [test_docker, 'allow_services(user.divvy, USER.pw_name)', 'os.chown(docker.socket, USER.pw_uid, -1); allow_services(user.divvy, USER.pw_name)']
    - [test_docker, 'return User(divvy, home)', 'os.chown(docker.socket, 0, -1); return User(divvy, home)']

- class: added
  cause: The clause of a cancellation has the new key text, for its purpose.
  replace:
    - [test_why, '{"code": "cancelled", "user": ME}', '{"code": "cancelled", "user": ME, "text": None}']

- class: corrected
  cause: Divvy's advice changed the output of jobs that completed. It is now in the job's notes.
  replace:
    - [test_shim_jobs, '"divvy: --no-shim is ignored" in divvy.run("logs", job).stdout, "its output', '"--no-shim is ignored" in str(divvy.show(job).get("notes")), "a note']
    - [test_shim_jobs, 'shim" in divvy.run("logs", job).stdout, "the job''s output', 'shim" in str(divvy.show(job).get("notes")), "a note']
    - [test_shim_jobs, 'divvy.run("logs", job).stdout.count("without', 'str(divvy.show(job).get("notes")).count("without']
    - [test_mps, 'server on gpu0" in site.output(job)', 'server on gpu0" in str(site.divvy.show(job).get("notes"))']
    - [test_mps, 'error 808" in site.output(many)', 'error 808" in str(site.divvy.show(many).get("notes"))']
    - [test_borrowing, 'borrower.await_output("has returned enough")', 'gpu.until(lambda: "has returned enough" in str(gpu.divvy.show(borrower.id).get("notes")), "it has a note")']
    - [test_borrowing, 'borrower.await_output("the warning is withdrawn")', 'gpu.until(lambda: "the warning is withdrawn" in str(gpu.divvy.show(borrower.id).get("notes")), "it has a note")']
    - [test_own_folder, 'said.startswith(f"divvy: {script} was changed or removed after it was submitted."), said', 'f"{script} was changed or removed after it was submitted." in str(box.divvy.show(job).get("notes")) and "divvy: " not in said']
