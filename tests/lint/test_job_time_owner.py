"""Only the events of src/core/job/job_time.h write the members that hold a job's time."""

import re

from source_tree import ROOT

MEMBERS = "nominal_us|bound_us|extended_us|spent_us|soft_time|default_limit"
ASSIGNMENT = re.compile(rf"\w(->|\.)({MEMBERS}) [-+|]?= |\bj->limit_us [-+]?= ")
# They change only the scheduler's copy of a job.
SCHEDULER_ENTRIES = {"core/sched/job_entry.c", "core/sched/services/sched_services.c", "daemon/jobs/off_gpu.c"}


def test_no_other_file_assigns_them():
    source = ROOT / "src"
    files = [*(source / "core").rglob("*.c"), *(source / "daemon").rglob("*.c")]
    found = {str(path.relative_to(source)) for path in files if ASSIGNMENT.search(path.read_text())}
    assert found - SCHEDULER_ENTRIES == {"core/job/job_time.c", "daemon/store/job_rows.c"}
