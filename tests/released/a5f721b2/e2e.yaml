# Why the end-to-end tests of a5f721b2 fail on the current build. ../old_suite.py describes the format.

- class: wording
  cause: The log line of a lost job now has the form of all lines about a job's end.
  replace:
    - [test_lost_jobs, 'divvy.said().count(f"job {job} was lost: {cause}")', 'sum(": lost after " in line and cause in line for line in divvy.said().splitlines())']
