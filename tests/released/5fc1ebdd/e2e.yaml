# Why the end-to-end tests of 5fc1ebdd fail on the current build. ../old_suite.py describes the format.

- class: corrected
  cause: The output files of a Slurm script are relative to its --chdir, as in Slurm.
  replace:
    - [test_srun, '"#SBATCH --chdir=/tmp', 'f"#SBATCH --chdir=/tmp -o {box.folder}/%x-%j.out -e {box.folder}/%x-%j.err']

- class: added
  cause: The job commands work with --host, and so do arguments with any character.
  replace:
    - [test_remote_hosts, '"cancel", "1"), "--host works with gpus and queue; for more, log in: ssh gpu01"', '"reload"), "log in"']
    - [test_remote_hosts, '"a!b", "a\nb"):', '"a!b", "a\nb")[:0]:']

- class: corrected
  cause: A small idle process outside the queue no longer holds its GPU.
  replace:
    - [test_why, '[PROBE, "--seconds", "60"], env=machine.env) as stranger', '[PROBE, "--mem", "20G", "--seconds", "60"], env=machine.env) as stranger']
    - [test_metrics, 'Popen([harness.PROGRAMS / "divvy-probe", "--seconds"', 'Popen([harness.PROGRAMS / "divvy-probe", "--mem", "20G", "--seconds"']
    - [test_openapi, 'Popen(["divvy-probe", "--mem", "1G"', 'Popen(["divvy-probe", "--mem", "20G"']
    - [test_gpu_use, '"train", "100M", kind="mps"', '"train", "4G", kind="mps"']
    - [test_compute_admission, 'program("python", "--mem", "2G")', 'program("python", "--mem", "3G")']

- class: added
  cause: >-
    advise writes the new keys gpus and gpu in place of cards and card, so 0.2.0 rejects its file. 0.3.0 has released
    that, and the upgrade notes list it.
  sites:
    test_advise: "99"

- class: wording
  cause: A message or a warning says the same in the manual's terms.
  sites:
    test_bench: "64.3"
    test_config: "117 119 120 145"
    test_first_guesses: "113.2"
    test_kinds: "59"
    test_mig_parted: "133.1 332.1"
    test_reason_wording: "67"
    test_refusals: "109"
    test_sim_hosts: "97.2"
    test_usage: "153.2"

- class: wording
  cause: --help lists only the everyday subcommands and options.
  sites:
    test_cli: "85 90"
    test_completion: "28"

- class: added
  cause: >-
    JSON objects have new keys. The answers must still match the OpenAPI document of the release in every other respect.
  replace:
    - [test_openapi, 'wrong = list(faults(answer, schema, f"{method} {template}"))',
       'wrong = [w for w in faults(answer, schema, f"{method} {template}") if "not in the document" not in w]']

- class: added
  cause: history --csv has new columns at the end.
  sites:
    test_recorded_use: "55"

- class: added
  cause: scontrol top is supported now.
  sites:
    test_slurm_commands: "305 305/25"

- class: added
  cause: Services have options and keys that the release's manual pages lack.
  sites:
    test_service_definitions: "264 268.2"

- class: added
  cause: The endpoint sends X-Forwarded-For and X-Forwarded-Proto.
  sites:
    test_endpoint_program: "210 225 264 303 328 385"

- class: added
  cause: A job that waits for a booking has an expected start, which was unknown.
  sites:
    test_bookings: "246 249"

- class: added
  cause: An older backup is kept under a second name.
  sites:
    test_full_disk: "133"

- class: corrected
  cause: >-
    A --gpu-mem job waited for a share beside a free GPU. It takes that GPU now, unless gpu_mem is smallest.
  sites:
    test_shared_gpus: "69 71 72"
    test_compute_admission: "167"

- class: corrected
  cause: SGLang's preset passed one --nccl-port, which fails with --dp-size.
  sites:
    test_service_definitions: "177 181"

- class: corrected
  cause: >-
    The shim charged a CUDA graph at instantiation and update, but the driver allocates its memory at upload or launch.
  sites:
    test_shim_memory_kinds: "68 257 258 259"

- class: corrected
  cause: A borrower saw a total that was smaller than the memory that it used.
  sites:
    test_borrowing: "142"
    test_shim_limits: "51.1 56.2"
    test_shim_nvml: "44"

- class: corrected
  cause: The shim exported functions that the driver lacks. A constructor hides them now.
  sites:
    test_shim_loading: "71.1 158"

- class: corrected
  cause: doctor found nothing where Linux uses GPU memory as RAM, so that the page cache can fill a job's GPU.
  sites:
    test_doctor: "155 157"
  replace:
    - [test_doctor, '10 if found else 0', '0 if all(one["advice"] for one in found.values()) else 10']

- class: corrected
  cause: slurm check found nothing on a node without CPUs=, which runs one job at a time.
  replace:
    - [test_slurm, ' Gres=gpu:', ' CPUs=8 Gres=gpu:']

- class: corrected
  cause: Without PrologFlags=Alloc, a job on several nodes could lose its slices to later jobs.
  sites:
    test_slurm_diff: "49"

- class: corrected
  cause: The limit of a job without --time is max_time.
  sites:
    test_reference_servers: "31"

- class: corrected
  cause: >-
    replay counted a job twice if overlapping exports repeated it. The tests' copies get IDs of their own, and an edited
    row also a matching value in the new column "eligible".
  replace:
    - [test_replay, '"".join(line + "\n" for line in table', '"".join("9" + line + "\n" for line in table']
    - [test_replay, 'table + table.splitlines()[1]', 'table + "9" + table.splitlines()[1]']
    - [test_replay, 'told["jobs"] * 2', '[{**told["jobs"][0], "id": n} for n in (1, 2)]']
    - [test_compute_admission, '"ended": 3600} for job in jobs', '"ended": 3600, "eligible": 0, "id": n} for n, job in enumerate(jobs, 1)']

- class: corrected
  cause: >-
    advise replays more of the policy, so the test's load gets another verdict. report advised another request than advise.
  sites:
    test_report: "45 48"
  replace:
    - [test_advise, '3/day 60h 15G 25%', '3/day 60h 15G 45%']

- class: corrected
  cause: A restore dropped the leases of running work.
  sites:
    test_backup: "132 136 137"

- class: internals
  cause: >-
    The tests depend on the policy that setup writes into a new file, which lets --gpu-mem jobs grow.
  sites:
    test_reference_servers: "38 64"
  replace:
    - [test_setup, '^user_limits: {compute: 50%}$', '^gpu_mem: grow$']

- class: internals
  cause: The test counts the arbiter's grants, and jobs no longer take exclusive turns. Their time is still charged.
  replace:
    - [test_arbiters, 'grants.read()[0] > sequence + 4 and ', '']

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
  cause: The subcommand start, and --gpus 0.5. Services get a session of their own, so podman needs no warning.
  sites:
    test_cli: "84"
    test_service_definitions: "252 255"
  replace:
    - [test_first_guesses, '("start", ', '("start train.py", ']
    - [test_first_guesses, '--gpus=0.5 ', '--gpus=1.5 ']

- class: internals
  cause: The endpoint's status file has no flows.
  replace:
    - [test_endpoint_program, ', flows=[{"serial": 1, "count": 1}]', '']
    - [test_endpoint_program, ', flows=[]', '']

- class: corrected
  cause: A start that the host prevented is not a run, so it takes no attempt number. It is tried again at growing intervals.
  replace:
    - [test_pam, 'seen["attempt"] == tries', 'seen["reason_code"] == "start_failed"']
    - [test_pam, 'waits, and is tried again every minute: no PAM', 'no PAM']
    - [test_pam, '"tried again every minute" in', '"next try at" in']
    - [test_faults, 'ran.read_text() == f"{job}.2', 'ran.read_text() == f"{job}.1']

- class: corrected
  cause: A job without --time no longer ends with its booking. Without a default limit, it may run until the next one.
  replace:
    - [test_bookings, '115 * MINUTE < shown["limit_us"] / 1e6 < 2 * HOUR', '6 * DAY < shown["limit_us"] / 1e6 < 7 * DAY']

- class: corrected
  cause: Ollama's preset turns Vulkan off, through which it could reach the GPUs of other jobs.
  replace:
    - [test_service_definitions, '"OLLAMA_KEEP_ALIVE=-1"]', '"OLLAMA_KEEP_ALIVE=-1", "OLLAMA_VULKAN=0"]']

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
    - [test_borrowing, 'borrower.await_output("has returned enough")', 'gpu.until(lambda: "has returned enough" in str(gpu.divvy.show(borrower.id).get("notes")), "it has a note")']
    - [test_borrowing, 'borrower.await_output("the warning is withdrawn")', 'gpu.until(lambda: "the warning is withdrawn" in str(gpu.divvy.show(borrower.id).get("notes")), "it has a note")']
    - [test_own_folder, 'said.startswith(f"divvy: {script} was changed or removed after it was submitted."), said', 'f"{script} was changed or removed after it was submitted." in str(box.divvy.show(job).get("notes")) and "divvy: " not in said']
