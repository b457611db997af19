# Why the end-to-end tests of 25951cfe fail on the current build. ../old_suite.py describes the format.

- class: corrected
  cause: The warning of --signal killed the shells and launchers above a program that handles it. They now go on.
  replace:
    - [test_ending, 'job.begin(job={"limit_us": 7200', 'job.begin(job={"script": WRAPPED.format(python=sys.executable, how="").replace(">>log", "") + "wait", "limit_us": 7200']
    - [test_ending, '"SIGUSR1") == ("signaled", signal.SIGUSR1)', '"SIGUSR1") == ("exited", 0)']

- class: corrected
  cause: The output files of a Slurm script are relative to its --chdir, as in Slurm.
  replace:
    - [test_srun, '"#SBATCH --chdir=/tmp', 'f"#SBATCH --chdir=/tmp -o {box.folder}/%x-%j.out -e {box.folder}/%x-%j.err']

- class: added
  cause: The job commands work with --host, and so do arguments with any character.
  replace:
    - [test_hosts, '"cancel", "1"), "--host works with gpus and queue; for more, log in: ssh gpu01"', '"reload"), "log in"']
    - [test_hosts, '"a!b", "a\nb"):', '"a!b", "a\nb")[:0]:']

- class: corrected
  cause: A small idle process outside the queue no longer holds its GPU.
  replace:
    - [test_why, '[PROBE, "--seconds", "60"], env=machine.env) as stranger', '[PROBE, "--mem", "20G", "--seconds", "60"], env=machine.env) as stranger']
    - [test_metrics, 'Popen([harness.PROGRAMS / "divvy-probe", "--seconds"', 'Popen([harness.PROGRAMS / "divvy-probe", "--mem", "20G", "--seconds"']

- class: wording
  cause: A message, a help text, a log line or a heading on a terminal says the same in other words.
  sites:
    test_apiserver: "146.2"
    test_batch: "66.2 93 94.2 96.2"
    test_between: "52"
    test_change: "40 51 115"
    test_cli: "395 420 567.2 578.2"
    test_config: "33.2 35 36 45.2 91 100 102 116 118 119 144"
    test_container: "336.2"
    test_dra: "217 321.2"
    test_exporter: "210.2 215.2"
    test_first_guesses: "113.2 121"
    test_health: "313"
    test_hosts: "87.2"
    test_idle: "41 136.2"
    test_jobs: "228"
    test_kinds: "59"
    test_kubernetes: "111 199 350.1 370.2 381.2"
    test_kubernetes_shares: "52"
    test_layout: "112.2 120"
    test_layout_daemon: "220.2 499.2"
    test_leases: "146 172 359.2"
    test_libdivvy: "49"
    test_maintenance: "56.1 276"
    test_metrics: "109.1"
    test_mig_parted: "133.1 222 332.1 387.1"
    test_mode_services: "97"
    test_node: "71.2 92.2"
    test_order: "124 282"
    test_people: "79 80 83"
    test_recut: "134"
    test_refusals: "109 185/17"
    test_replay: "126.2"
    test_setup: "73 209"
    test_share_memory: "120 128 154"
    test_shared_cards: "45 85 97.2"
    test_shares: "92 99 130 133 186"
    test_sim: "150.2 438"
    test_slurm: "79.1 108"
    test_slurm_commands: "79 97 277"
    test_srun: "83.1 176 227.1"
    test_told: "32 55"
    test_usage: "153.2"
    test_verify: "169 204.3 229 244.2 250 261.2 268.2 270 279 280 285.2 298.2"
    test_when_free: "46.2 53 57.2"
    test_windows: "109"

- class: wording
  cause: >-
    Messages that a test waits for or takes apart.
  replace:
    - [exporting, 'listens on port', 'listening on port']
    - [test_apiserver, '"answers again"', '"is reachable again"']
    - [test_cli, 'b"waits"', 'b"is waiting"']
    - [test_cli, '#\d+ waits', '#\d+ is waiting']
    - [test_events, 'the event hook is not run', 'cannot run the event hook']
    - [test_exporter, 'goes on as before', 'keeping the previous configuration']
    - [test_layout_daemon, '; the act process is abandoned', '; abandoning the act worker']
    - [test_leases, '"was sent SIGTERM"', '"were sent SIGTERM"']
    - [test_leases, 'all is well was given back', 'all is well was released']
    - [test_sbatch, 'NCCL does not join slices', 'NCCL cannot connect MIG slices']
    - [test_share_memory, 'if "was promised" in line] == [', 'if "6.1 GiB" in line] == [']
    - [test_slurm_commands, 'said.partition("to convert it: ")[2]',
       'said[said.index("iconv "):].replace("ENCODING", "latin1")']
    - [test_units, '"tried again"', '"will retry"']
    - [test_units, 'the system bus went away', 'lost the connection to the system bus']

- class: wording
  cause: >-
    The release's completion script takes its words from --help, which is shorter now. The package replaces that script.
  sites:
    test_completion: "19.2 20 21"

- class: added
  cause: >-
    scontrol top is supported now.
  sites:
    test_slurm_commands: "293 293/24"

- class: added
  cause: >-
    JSON objects have new keys. The answers must still match the OpenAPI document of the release in every other respect.
  sites:
    test_cards: "148 152"
  replace:
    - [test_openapi, 'wrong = list(faults(answer, schema, f"{method} {template}"))',
       'wrong = [w for w in faults(answer, schema, f"{method} {template}") if "not in the document" not in w]']

- class: added
  cause: >-
    There are more GPU models than one simulated machine holds, and more without MIG.
  sites:
    test_sim: "99"
  replace:
    - [test_sim, '(keys[:10], keys[10:])', '(keys[:10], keys[10:20], keys[20:])']

- class: added
  cause: >-
    history --csv has new columns at the end.
  replace:
    - [test_replay, '.endswith(",no,314572800,1.5")', '.split(",")[14:17] == ["no", "314572800", "1.5"]']

- class: added
  cause: >-
    top and report are subcommands now.
  sites:
    test_first_guesses: "113.1"

- class: added
  cause: >-
    The DRA driver has a device class for slices of any profile, which has no resource name.
  replace:
    - [test_dra, 'one["spec"]["extendedResourceName"] for one in json',
       'one["spec"].get("extendedResourceName") for one in json']

- class: added
  cause: >-
    There are new units, and divvyd.service has an ExecReload. The wall board is hardened, and never uses the driver.
  sites:
    test_setup: "185.2"
  replace:
    - [test_setup, '^(ExecStart=)', '^(ExecStart=|ExecReload=)']
    - [test_setup, 'for unit in [*TEMPLATES, *written]}',
       'for unit in [*TEMPLATES, *written] if "board" not in unit.name}']

- class: added
  cause: >-
    The device plugin accepts --gds-enabled, as NVIDIA's does, and warns if it has no effect.
  sites:
    test_kubernetes: "370.1"

- class: corrected
  cause: >-
    25951cfe rejected a queued job whose program did not exist yet; 64b4e49 accepted it. The test has no divvyd, so the
    submission now fails for that reason.
  sites:
    test_first_guesses: "163 163/25"

- class: corrected
  cause: >-
    A spreadsheet evaluated a job name such as =1+1 in CSV output as a formula. Such a cell has a leading apostrophe
    now.
  replace:
    - [test_words, '{int(row["id"]): row["name"] for row in rows}',
       '{int(row["id"]): row["name"].replace("''=", "=") for row in rows}']

- class: corrected
  cause: >-
    divvy slurm sync overwrote the gpu GRES that the administrator had configured. It writes only the slices.
  sites:
    test_slurm: "98"

- class: corrected
  cause: >-
    After a restore, a running job that the backup did not contain was killed. It is adopted now, so the test has to
    cancel it.
  replace:
    - [test_survival, 'assert later.id > unknown.id, "its number was given away again"',
       'assert later.id > unknown.id and w.divvy.show(unknown.id)["state"] == "running" and w.divvy.run("cancel", unknown.id)']

- class: corrected
  cause: >-
    25951cfe rejected a job that needs a mix of GPU models; 64b4e49 ran it.
  sites:
    test_kinds: "56 57"

- class: corrected
  cause: >-
    doctor found nothing where Linux uses GPU memory as RAM, so that the page cache can fill a job's GPU.
  sites:
    test_doctor: "155 157"

- class: corrected
  cause: >-
    slurm check found nothing on a node without CPUs=, which runs one job at a time.
  replace:
    - [test_slurm, ' Gres=gpu:', ' CPUs=8 Gres=gpu:']

- class: wording
  cause: Every stop now writes one sentence of the same form to the job's error output.
  replace:
    - [test_container, 'output.read_text().split()[:3]', '[line for line in output.read_text().splitlines() if not line.startswith("divvy: ")][:3]']
    - [test_slurm_commands, '(box.folder / "log").read_text() == "asked 0',
       '"".join(line for line in open(box.folder / "log") if not line.startswith("divvy: ")) == "asked 0']

- class: corrected
  cause: The first job by fair-share takes over a due reservation even if its time limit is longer.
  replace:
    - [test_replay, 'one["late"]) == (3, 1)', 'one["late"]) == (3, 2)']
    - [test_replay, 'table[2].endswith("67%")', 'table[2].endswith("33%")']
    - [test_replay, 'row.endswith(",3,1")', 'row.endswith(",3,2")']
    - [test_replay, 'eight["late"]) == (3, 0)', 'eight["late"]) == (3, 1)']

- class: corrected
  cause: >-
    replay counted a job twice if overlapping exports repeated it. The tests' copies get IDs of their own.
  replace:
    - [test_replay, '"".join(line + "\n" for line in table', '"".join("9" + line + "\n" for line in table']
    - [test_replay, 'table + table.splitlines()[1]', 'table + "9" + table.splitlines()[1]']
    - [test_replay, 'told["jobs"] * 2', '[{**told["jobs"][0], "id": n} for n in (1, 2)]']

- class: internals
  cause: >-
    The test removes a directory once, while the plugin creates its sockets there again.
  replace:
    - [test_kubernetes, 'shutil.rmtree(kubelet.folder / "device-plugins")',
       'while (gone := kubelet.folder / "device-plugins").exists(): shutil.rmtree(gone, ignore_errors=True)']

- class: internals
  cause: >-
    The test assumes that the simulated driver has no usr/bin directory.
  replace:
    - [test_maintenance, 'manager.parent.mkdir(parents=True)', 'manager.parent.mkdir(parents=True, exist_ok=True)']

- class: internals
  cause: >-
    The test calls apiserver_update() through the test program asks_apiserver. No installed program used that function,
    and it was removed in b4117011.
  sites:
    test_apiserver: "59.1 59.2 61 62"

- class: internals
  cause: >-
    Kill points exist only in builds with -Dkillpoints=true, and their names and order change. The scenarios run without
    kills at named points, and a layout change is killed only at the first pass of each. The stage "kill" has the full
    matrix.
  replace:
    - [test_kill, 'for n in passes_to_kill(story, point, count)}', 'for n in ()}']
    - [test_layout_kill, 'for n in range(1, 200, every):', 'for n in [1]:']

- class: internals
  cause: >-
    The test counts scheduler passes in a debug line of divvyd --verbose. The current test_crowd.py checks the same
    bounds.
  sites:
    test_crowd: "19 20 21"

- class: internals
  cause: >-
    The test backdates a row of the database, and leaves divvyd only two seconds to restart.
  replace:
    - [test_order, '598_000_000', '585_000_000']

- class: internals
  cause: >-
    After a kill at the kill point COMMITTED, the test itself restarts divvyd, which may start the job before the
    reboot.
  replace:
    - [test_survival, 'if not point.startswith("SUPERVISE"):',
       'if not point.startswith(("SUPERVISE", "COMMITTED")):']

- class: internals
  cause: >-
    The test looks for the processes of a job on the whole host, where other tests use the same job IDs.
  replace:
    - [test_private, 'return list(harness.processes_with("DIVVY_ATTEMPT", f"{job}.1"))',
       'return list(set(harness.processes_with("DIVVY_ATTEMPT", f"{job}.1")) & set(private.processes()))']

- class: internals
  cause: >-
    The test polls for a state that lasts less than half a second, and misses it on a busy machine.
  replace:
    - [test_verify, 'job["state"] == "running" for job in gated.json("queue")',
       'job["state"] in ("running", "ending") for job in gated.json("queue")']

- class: internals
  cause: >-
    The test looks for a line of the policy that setup writes into a new file. Existing files keep their meaning.
  replace:
    - [test_setup, '^user_limits: {compute: 50%}$', '^gpu_mem: grow$']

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
  cause: >-
    Containers also get /etc/passwd and /etc/group, and Docker's systemd cgroup driver is supported. doctor gives
    advice, which leaves its exit status as it was.
  sites:
    test_docker: "395.2"
  replace:
    - [test_docker, '({**INFO, "CgroupDriver": "systemd"}, "native.cgroupdriver=cgroupfs"),', '']
    - [test_doctor, '10 if found else 0', '0 if all(one["advice"] for one in found.values()) else 10']

- class: corrected
  cause: A database that had lost committed transactions ran finished jobs again at once. They are held now.
  replace:
    - [test_survival, 'w.job("goes-on", ', 'w.until(lambda: w.divvy.run("release", "--after-restore", check=False) and not w.divvy.json("queue")["jobs"], "released"); w.job("goes-on", ']

- class: corrected
  cause: A start that the host prevented is not a run, so it takes no attempt number. It is tried again at growing intervals.
  replace:
    - [test_pam, 'seen["attempt"] == tries', 'seen["reason_code"] == "start_failed"']
    - [test_pam, 'waits, and is tried again every minute: no PAM', 'no PAM']
    - [test_pam, '"tried again every minute" in', '"next try at" in']
    - [test_faults, 'ran.read_text() == f"{job}.2', 'ran.read_text() == f"{job}.1']

- class: added
  cause: The clause of a cancellation has the new key text, for its purpose.
  replace:
    - [test_why, '{"code": "cancelled", "user": ME}', '{"code": "cancelled", "user": ME, "text": None}']

- class: corrected
  cause: Divvy's advice changed the output of jobs that completed. It is now in the job's notes.
  replace:
    - [test_own_folder, 'said.startswith(f"divvy: {script} was changed or removed after it was submitted."), said', 'f"{script} was changed or removed after it was submitted." in str(box.divvy.show(job).get("notes")) and "divvy: " not in said']
