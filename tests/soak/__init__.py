"""The fault soak: a seeded soak of one reference server with every feature on.

It runs jobs, shares, compute guarantees, MPS, services, bookings, leases, layout changes and maintenance
side by side, and injects XIDs, driver hangs, a full disk, clock steps and kill -9. It needs root and
cgroup v2. It leaves out the Slurm and Kubernetes plugins, vGPUs, containers, `divvy bench` and the
host-wide device filter. test_soak_breaches.py breaks each invariant on purpose.

Every action and fault must take effect at least once. Only tests/long/exhaustive/soak runs those marked
long_only. An action marked needs_room runs alone at the end of the first round if the others have kept
it from taking effect.

    deployment.py   the server, set up from the manual, and the commands of its users
    ledger.py       what jobs and faults record about themselves, outside Divvy's files
    job.sh          the program of every job, replica and lease
    jobs.py         submitting a job and waiting for it
    service.py      starting and removing a service
    monitors.py     the exporter and the web page
    workload.py     the actions of users and an operator
    policy.py       the actions that meet the limits of the initial policy
    sweeps.py       the actions with --param and --gpu-mem auto
    pauses.py       the actions and the fault with jobs that leave their GPU
    faults.py       the faults
    backups.py      a backup under load, and a restore under running work
    processes.py    Divvy's processes, from /proc
    reasons.py      whether the reason of a pending job is true
    invariants.py   one function for each invariant
    runner.py       rounds, settle points and the report
    outcomes/       the outcome soak, which judges what users get without these faults
"""
