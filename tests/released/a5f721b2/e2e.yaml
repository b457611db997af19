# Why the end-to-end tests of a5f721b2 fail on the current build. ../old_suite.py describes the format.

- class: corrected
  cause: The output files of a Slurm script are relative to its --chdir, as in Slurm.
  replace:
    - [test_srun, '"#SBATCH --chdir=/tmp', 'f"#SBATCH --chdir=/tmp -o {box.folder}/%x-%j.out -e {box.folder}/%x-%j.err']

- class: added
  cause: The job commands work with --host, and so do arguments with any character.
  replace:
    - [test_remote_hosts, '"cancel", "1"), "--host works with gpus, queue and top; for more, log in: ssh gpu01"', '"reload"), "log in"']
    - [test_remote_hosts, '"a!b", "a\nb"):', '"a!b", "a\nb")[:0]:']

- class: corrected
  cause: A small idle process outside the queue no longer holds its GPU.
  replace:
    - [test_gpus_without_mig, '== ["gpu1", "gpu0", "gpu1", "gpu0"]', '== ["gpu1", "gpu0", "gpu0", "gpu1"]']
    - [test_gpu_mem_auto, '== ["gpu0/shared.22gb"]', '== ["gpu0"]']
    - [test_why, '[PROBE, "--seconds", "60"], env=machine.env) as stranger', '[PROBE, "--mem", "20G", "--seconds", "60"], env=machine.env) as stranger']
    - [test_metrics, 'Popen([harness.PROGRAMS / "divvy-probe", "--seconds"', 'Popen([harness.PROGRAMS / "divvy-probe", "--mem", "20G", "--seconds"']
    - [test_openapi, 'Popen(["divvy-probe", "--mem", "1G"', 'Popen(["divvy-probe", "--mem", "20G"']
    - [test_gpu_use, '"train", "100M", kind="mps"', '"train", "4G", kind="mps"']
    - [test_compute_admission, 'program("python", "--mem", "2G")', 'program("python", "--mem", "3G")']
    - [test_gpus_without_mig, 'look(divvy)[0]["shared"]["shares"], "the process', 'look(divvy)[0]["processes"], "the process']

- class: corrected
  cause: A weight for GRES/unit also billed exclusive jobs for the padding, so new patches record and bill unit:mem.
  replace:
    - [test_slurm_diff, 'TRES=gres/gpu,gres/unit"', 'TRES=gres/gpu,gres/unit,gres/mig,gres/unit:mem"']
    - [test_slurm_diff, 'GRES/unit=8', 'GRES/unit:mem=8']

- class: wording
  cause: The log line of a lost job now has the form of all lines about a job's end.
  replace:
    - [test_lost_jobs, 'divvy.said().count(f"job {job} was lost: {cause}")', 'sum(": lost after " in line and cause in line for line in divvy.said().splitlines())']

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
  cause: A job without --time has max_time from the start, so no default ends it and nothing is extended automatically.
  replace:
    - [test_soft_defaults, '"no longer extended automatically" in note and ', '']
    - [test_soft_defaults, 'def test_a_default_limit_is_extended_in_steps', 'def a_default_limit_is_extended_in_steps']
    - [test_soft_defaults, 'def test_an_idle_job_is_not_extended', 'def an_idle_job_is_not_extended']
    - [test_soft_defaults, 'def test_no_extension_is_promised', 'def no_extension_is_promised']
    - [test_soft_defaults, '"bob,90000,60,1\n", 30)', '"bob,90000,60,1\n", 100)']
    - [test_full_disk, 'def test_a_default_limit_is_extended', 'def a_default_limit_is_extended']

- class: corrected
  cause: A server with five or more GPUs no longer keeps a GPU idle unless short jobs come.
  replace:
    - [test_initial_policy, 'sweeps = "".join(f"{user},{i},600000', 'sweeps = "d,0,1,600,1\n" * 40 + "".join(f"{user},{10 + i},600000']

- class: corrected
  cause: The first job by fair-share takes over a due reservation even if its time limit is longer.
  replace:
    - [test_replay, 'one["late"]) == (3, 1)', 'one["late"]) == (3, 2)']
    - [test_replay, 'table[2].endswith("67%")', 'table[2].endswith("33%")']
    - [test_replay, 'row.endswith(",3,1")', 'row.endswith(",3,2")']
    - [test_replay, 'eight["late"]) == (3, 0)', 'eight["late"]) == (3, 1)']
    - [test_next, '"--time", limit, *SLEEP, user=user', '*["--cpus", "1"] * (user == "anna"), "--time", limit, *SLEEP, user=user']

- class: corrected
  cause: A job is no longer ended for memory that only its owner's unused shares or waiting jobs claim.
  replace:
    - [test_soft_defaults, '    later.reach("running")', '    later.reach("running"); later.free(later.allocate("12G"))']
    - [test_soft_defaults, '["reservation", "limit", "maximum", "unmanaged"]', '["limit", "maximum", "unmanaged"]']
    - [test_soft_defaults, 'gpu.start("--gpu-mem", "8G", "--time", "1h")', 'gpu.start("--gpu-mem", "8G", "--time", "1h", "--no-requeue")']

- class: wording
  cause: Every stop now writes one sentence of the same form to the job's error output.
  sites:
    test_borrowing: "84"
    test_mps: "188.1 188.2 256 272"
  replace:
    - [test_container, 'output.read_text().split()[:3]', '[line for line in output.read_text().splitlines() if not line.startswith("divvy: ")][:3]']
    - [test_slurm_commands, '(box.folder / "log").read_text() == "asked 0',
       '"".join(line for line in open(box.folder / "log") if not line.startswith("divvy: ")) == "asked 0']

- class: corrected
  cause: The limit of a job without --time is max_time.
  sites:
    test_reference_servers: "33"

- class: corrected
  cause: >-
    The reservation of a job that outgrows its default RAM grows, as a line in its output says, so a shortage on the host
    no longer kills it.
  sites:
    test_soft_defaults: "217 222"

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
  cause: Models no longer borrow the last GPU, which made them and jobs stop for starts that did not follow.
  replace:
    - [test_service_waking, 'def test_a_second_model_borrows', 'def a_second_model_borrows']
    - [test_service_waking, 'def test_a_lease_or_booking_recalls', 'def a_lease_or_booking_recalls']

- class: corrected
  cause: >-
    Without Docker rights, only the user's own directories can be mounted for writing, because root created mount points
    in the others. These tests mount a shared directory, so their user gets the rights.
  replace:
    - [test_docker, 'check_container_limit(User(divvy, home), box.machine)', 'os.chown(docker.socket, USER.pw_uid, -1); check_container_limit(User(divvy, home), box.machine)']
    - [test_docker, 'allow_services(user.divvy, USER.pw_name)', 'os.chown(docker.socket, USER.pw_uid, -1); allow_services(user.divvy, USER.pw_name)']
    - [test_docker, 'return User(divvy, home)', 'os.chown(docker.socket, 0, -1); return User(divvy, home)']
    - [test_own_containers, 'done = serve(box, "docker: on\n", gpu)(', 'run = serve(box, "docker: on\n", gpu); (box.folder / "bin/socket").chmod(0o666); done = run(']
    - [test_own_containers, 'omitted = targets(', '(box.folder / "bin/socket").chmod(0o666); omitted = targets(']

- class: added
  cause: The clause of a cancellation has the new key text, for its purpose.
  replace:
    - [test_why, '{"code": "cancelled", "user": ME}', '{"code": "cancelled", "user": ME, "text": None}']

- class: added
  cause: The help lists --dry-run on the line of --when, whose alias it is.
  replace:
    - [test_completion, 'set(words(divvy, f"{command} --")) ==', 'set(words(divvy, f"{command} --")) - ({"--dry-run"} - {*listed}) ==']

- class: corrected
  cause: With --gpu-mem auto, the last task starts second and is measured too, and a shortage of memory ends the sharing.
  replace:
    - [test_gpu_mem_auto, '    return box.divvy.wait_state(job, "completed")', '    done = box.divvy.wait_state(job, "completed"); array = done.get("array") or {}; array.get("index") == 0 and complete(box, job + int(array["all"][2:])); return done']
    - [test_gpu_mem_auto, '    array = ["--array"', '    tasks = tasks + tasks[:len(tasks) > 1]; array = ["--array"']
    - [test_gpu_mem_auto, '"0-1"', '"0-2"']
    - [test_gpu_mem_auto, 'probe", "5G")', 'probe", "5G", "5G", "5G")']
    - [test_gpu_mem_auto, '"5G", "22G")', '"5G", "22G", "5G")']
    - [test_gpu_mem_auto, 'ID = 1 ]', 'ID != 2 ]']
    - [test_gpu_mem_auto, '5) == 11', '5) == 0']
    - [test_gpu_mem_auto, '"pending", 11', '"pending", 0']
    - [test_gpu_mem_auto, 'split()) == 5', 'split()) == 6']

- class: corrected
  cause: Divvy's advice changed the output of jobs that completed. It is now in the job's notes.
  replace:
    - [test_soft_defaults, 'for 10G" in job.read("out")', 'for 10G" in str(gpu.divvy.show(job.id).get("notes"))']
    - [test_shim_jobs, '"divvy: --no-shim is ignored" in divvy.run("logs", job).stdout, "its output', '"--no-shim is ignored" in str(divvy.show(job).get("notes")), "a note']
    - [test_shim_jobs, 'shim" in divvy.run("logs", job).stdout, "the job''s output', 'shim" in str(divvy.show(job).get("notes")), "a note']
    - [test_shim_jobs, 'divvy.run("logs", job).stdout.count("without', 'str(divvy.show(job).get("notes")).count("without']
    - [test_mps, 'server on gpu0" in site.output(job)', 'server on gpu0" in str(site.divvy.show(job).get("notes"))']
    - [test_mps, 'error 808" in site.output(many)', 'error 808" in str(site.divvy.show(many).get("notes"))']
    - [test_borrowing, 'borrower.await_output("has returned enough")', 'gpu.until(lambda: "has returned enough" in str(gpu.divvy.show(borrower.id).get("notes")), "it has a note")']
    - [test_borrowing, 'borrower.await_output("the warning is withdrawn")', 'gpu.until(lambda: "the warning is withdrawn" in str(gpu.divvy.show(borrower.id).get("notes")), "it has a note")']
    - [test_gpu_mem_auto, 'whole GPU" in (box.folder / "out-3").read_text(), "the log has', 'whole GPU" in str(divvy.show(3).get("notes")), "it has']
    - [test_own_folder, 'said.startswith(f"divvy: {script} was changed or removed after it was submitted."), said', 'f"{script} was changed or removed after it was submitted." in str(box.divvy.show(job).get("notes")) and "divvy: " not in said']
    - [test_own_containers, 'notice in errors(done)', 'notice in str(box.divvy.show(1).get("notes")) and notice not in errors(done)']
    - [test_own_containers, 'errors(run("--", "docker", "run", "--gpus", "all", "image"))', '(run("--", "docker", "run", "--gpus", "all", "image") and str(box.divvy.show(2).get("notes")))']

- class: corrected
  cause: With the policy that setup writes into a new file, --gpu-mem does not enable MIG beside unmanaged work.
  replace:
    - [test_reference_servers, 'name.startswith("NVIDIA A100-SXM4-80GB MIG ")', 'name.startswith("NVIDIA A100-SXM4-80GB")']
    - [test_reference_servers, 'name.endswith("g.40gb")', 'name.endswith("80GB")']
