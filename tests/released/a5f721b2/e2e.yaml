# Why the end-to-end tests of a5f721b2 fail on the current build. ../old_suite.py describes the format.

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
