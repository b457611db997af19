# Alerts for Divvy. In prometheus.yml:
#
#     rule_files: [/usr/share/divvy/prometheus/divvy.rules.yml]
#
# Each has a line that says what to do. The limits are a beginning: copy the file and change them.
groups:
  - name: divvy
    rules:
      - alert: DivvyDown
        expr: up{job="divvy"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: Divvy does not answer; no new job starts there"
          action: "On the server: systemctl status divvyd divvy-exporter. Running jobs go on without them."

      - alert: DivvyDriverDown
        expr: divvy_driver_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: the NVIDIA driver does not answer"
          action: "On the server: divvy doctor says why, and what to type."

      - alert: DivvyCardsNotSeen
        expr: time() - divvy_cards_seen_timestamp_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: nothing was heard of the cards for {{ $value | humanizeDuration }}"
          action: "On the server: divvy doctor, and dmesg | grep NVRM."

      - alert: DivvyCannotStore
        expr: divvy_store_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: divvyd cannot write to its store; no new job starts"
          action: "On the server: df -h /var/lib/divvy; journalctl -u divvyd. It goes on by itself when there is room."

      - alert: DivvySlurmSyncDown
        expr: time() - divvy_slurm_sync_timestamp_seconds > 180
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: divvy slurm sync is not working; Slurm does not learn of unhealthy GPUs"
          action: "On the server: systemctl status divvy-slurm-sync, and scontrol ping."

      - alert: DivvyDiskSlow
        expr: histogram_quantile(0.9, sum by (instance, le) (rate(divvy_commit_seconds_bucket[15m]))) > 0.3
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: writing to /var/lib/divvy takes long, and each submission waits for it"
          action: "Look for what else uses that disk (iostat -x 5), or put /var/lib/divvy on another one."

      - alert: DivvyCardClosed
        expr: |
          divvy_card_closed{reason=~"health|quarantine"} == 1
            unless on (instance, UUID) divvy_health_problem{GPU_I_ID="", state=~"sick|lost"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: gpu{{ $labels.gpu }} takes no jobs ({{ $labels.reason }})"
          action: "On the server: divvy gpus says why; divvy doctor says what to do."

      - alert: DivvyCardNeedsReset
        expr: divvy_card_closed{reason="reset"} == 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }}: gpu{{ $labels.gpu }} waits for a reset or reboot"
          action: "Plan one: divvy maintenance begin, reboot, divvy maintenance end."

      - alert: DivvyCardIll
        expr: divvy_health_problem{state=~"sick|lost"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: gpu{{ $labels.gpu }}{{ with $labels.GPU_I_ID }}, GPU instance {{ . }},{{ end }} is {{ $labels.state }} ({{ $labels.cause }}{{ with $labels.xid }} {{ . }}{{ end }}) and takes no jobs"
          action: "On the server: divvy health gpu{{ $labels.gpu }} says what happened and what clears it."

      - alert: DivvyCardUndecided
        expr: divvy_card_undecided == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: gpu{{ $labels.gpu }} is sick and still takes jobs, because many GPUs failed at once"
          action: "On the server: divvy health, then divvy health out or divvy health clear."

      - alert: DivvyCardSuspect
        expr: divvy_health_problem{state=~"unwatched|suspect|degraded"} == 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }}: gpu{{ $labels.gpu }}{{ with $labels.GPU_I_ID }}, GPU instance {{ . }},{{ end }} is {{ $labels.state }} ({{ $labels.cause }}{{ with $labels.xid }} {{ . }}{{ end }})"
          action: "Jobs still run there. On the server: divvy health gpu{{ $labels.gpu }} says what happened."

      - alert: DivvyStranger
        expr: divvy_stranger_seconds > 1800
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a program that is not a Divvy job has been on gpu{{ $labels.gpu }} for {{ $value | humanizeDuration }}"
          action: "On the server: divvy gpus shows the program and its user. Ask the user to submit it as a job."

      - alert: DivvyIdleHold
        expr: divvy_idle_seconds > 4 * 3600
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }}: a job has done nothing on gpu{{ $labels.gpu }} for {{ $value | humanizeDuration }}"
          action: "Ask its owner (divvy gpus), or let Divvy end such jobs: idle: in /etc/divvy/divvy.yaml."

      - alert: DivvyJobsWaitBesideFreeCards
        expr: |
          sum by (instance) (divvy_jobs{state="pending"}) > 0
            and sum by (instance) (divvy_free{profile="whole"}) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }}: jobs wait although whole cards are free"
          action: "divvy queue, then divvy why ID: they may be on hold, wait for other jobs, or have reached a limit."

      - alert: DivvyStartsLate
        expr: |
          increase(divvy_starts_late_total[1d]) > 0.2 * increase(divvy_start_error_seconds_count[1d])
            and increase(divvy_start_error_seconds_count[1d]) > 10
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }}: more than one in five jobs starts later than announced"
          action: "Usual causes: jobs without a time limit (default_time:), cards that failed, urgent classes."

      - alert: DivvyCardChangesFail
        expr: sum by (instance) (increase(divvy_card_changes_total{result="failed"}[1h])) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: slices cannot be made or removed"
          action: "On the server: journalctl -u divvyd says which program is in the way; see also mode_services: in divvy.yaml."
