# Why the end-to-end tests of 64b4e49 fail on the current build. ../old_suite.py describes the format.

- class: corrected
  cause: The output files of a Slurm script are relative to its --chdir, as in Slurm.
  replace:
    - [test_srun, '"#SBATCH --chdir=/tmp', 'f"#SBATCH --chdir=/tmp -o {box.folder}/%x-%j.out -e {box.folder}/%x-%j.err']

- class: wording
  cause: A message, a help text, a log line or a heading on a terminal says the same in other words.
  sites:
    test_attach: "96"
    test_batch: "67.2 118 119"
    test_cli: "454.2 465.2"
    test_container: "287.2 291.2 293.2 308.2"
    test_docker: "489 502.2"
    test_history: "46"
    test_layout: "119 141 390 552 575.1"
    test_layout_daemon: "474.2"
    test_maintenance: "73.2 83.2 196.2"
    test_mig_parted: "168 252 273 309"
    test_order: "58 113 242 283 339 345 352"
    test_preempt: "241"
    test_private: "85 88.2 91.2 94.1 95 102.2 103.1 166.2 176.2"
    test_replay: "94.2"
    test_requeue: "94"
    test_sbatch: "64.2"
    test_setup: "137"
    test_shares: "130 133 178 186 212"
    test_sim: "134.2"
    test_srun: "62.1"
    test_survival: "101 253.2"
    test_usage: "137.2"
    test_windows: "89 94 95"
    test_words: "130 157.2"

- class: corrected
  cause: A small idle process outside the queue no longer holds its GPU.
  replace:
    - [test_why, '[PROBE, "--seconds", "60"], env=machine.env) as stranger', '[PROBE, "--mem", "20G", "--seconds", "60"], env=machine.env) as stranger']

- class: wording
  cause: >-
    Messages that a test waits for or takes apart.
  replace:
    - [test_cards, 'gpu0 is well again', 'gpu0 works again']
    - [test_front, '"does not count"', '"is ignored"']
    - [test_units, '"tried again"', '"will retry"']
    - [test_units, 'the system bus went away', 'lost the connection to the system bus']

- class: wording
  cause: >-
    A hint or a log line was dropped in 25951cfe; the exit status is the same.
  sites:
    test_cli: "231"
    test_supervise: "292.2"

- class: added
  cause: >-
    JSON objects have new keys. The answers must still match the OpenAPI document of the release in every other respect.
  replace:
    - [test_openapi, 'wrong = list(faults(answer, schema, f"{method} {template}"))',
       'wrong = [w for w in faults(answer, schema, f"{method} {template}") if "not in the document" not in w]']

- class: added
  cause: >-
    There are new units, and divvyd.service has an ExecReload. The wall board is hardened, and never uses the driver.
  replace:
    - [test_setup, '^(ExecStart=)', '^(ExecStart=|ExecReload=)']

- class: added
  cause: >-
    Since 25951cfe, the compute capability is reported, a job without a reservation has an expected place too, divvyd
    --check warns about missing time limits, and jobs get PYTHONUNBUFFERED=1.
  sites:
    test_cards: "26"
    test_refusals: "108 116"
    test_reservations: "45.2"
    test_supervise: "183"

- class: added
  cause: >-
    The units of the Kubernetes plugins are new, and the test cannot find their programs.
  replace:
    - [test_setup, 'unit.read_text(), flags=re.M)',
       're.sub(r"=\S*/divvy-d(ra|evice)-\w+", "=/bin/true", unit.read_text()), flags=re.M)']

- class: added
  cause: >-
    Since 25951cfe, the event hook also gets an event when the health of a GPU changes.
  replace:
    - [test_events, 'until(lambda: len(told.lines()) == 5, "all were told")',
       'until(lambda: len(told.lines()) == 6, "all were told")']
    - [test_events, '["end", "fault", "requeue", "start", "start"]',
       '["end", "fault", "health", "requeue", "start", "start"]']

- class: corrected
  cause: >-
    A spreadsheet evaluated a job name such as =1+1 in CSV output as a formula. Such a cell has a leading apostrophe
    now.
  replace:
    - [test_words, '{int(row["id"]): row["name"] for row in rows}',
       '{int(row["id"]): row["name"].replace("''=", "=") for row in rows}']

- class: corrected
  cause: >-
    An apptainer that is installed setuid could not start in a job, so it gets --userns (since 25951cfe).
  replace:
    - [test_container, 'said[:5] == ["exec", "--cleanenv", "--bind',
       'said.pop(2) == "--userns" and said[:5] == ["exec", "--cleanenv", "--bind']

- class: corrected
  cause: >-
    A job whose slice another program had removed was shown as running on it. Since 25951cfe (ebf9e692) it fails, as
    after a GPU fault.
  sites:
    test_survival: "123 137 139"

- class: internals
  cause: >-
    Kill points exist only in builds with -Dkillpoints=true, and their names and order change. The scenarios run without
    kills at named points, and a layout change is killed only at the first pass of each. The stage "kill" has the full
    matrix.
  replace:
    - [test_kill, 'for n in passes_to_kill(story, point, count)}', 'for n in ()}']

- class: internals
  cause: >-
    The test lists the helper processes of divvyd. 25951cfe added divvyd-people.
  replace:
    - [invariants, 'if name not in expected or (pid', 'if name not in {*expected, "divvyd-people"} or (pid']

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
    - [test_container, 'assert not list(harness.processes_with("DIVVY_ATTEMPT", f"{job}.1"))',
       'assert not set(harness.processes_with("DIVVY_ATTEMPT", f"{job}.1")) & set(user.divvy.processes())']

- class: wording
  cause: Descriptions of driver, Docker and PAM failures were reworded. Codes and exit statuses are unchanged.
  replace:
    - [test_docker, 'others than root can exchange what lies below', 'other users can replace paths below']
    - [test_layout, 'no reset works here in a', 'cannot be reset in a']
    - [test_layout, 'the MIG mode still waits', 'the MIG mode is still pending']
    - [test_layout, 'still there; everything', 'still exists; everything']
    - [test_layout_daemon, 'since no reset works here', 'cannot be reset; reboot to enable MIG']
    - [test_layout_daemon, 'looked at again when it answers', 'checks again when it responds']
    - [test_layout_kill, '"still there"', '"still exists"']
