"""divvy advise on described workloads whose right answer is known."""
import json

import pytest

SMALL = "44/day 1h 6G 12%"
BY_DAY = "190/day 45m 8G 3% 8-18"
SEVEN = {"1g.10gb": 7}


def case(name, jobs, gpus, verdict, reason, layout=None, hours=None, fixed=False):
    """`layout` has each GPU's mode or slices; `hours` is the range of the time from submission to end."""
    node = gpus if isinstance(gpus, str) else f"a100-80gb:{gpus}"
    options = ["--node", node, *(f"--jobs={text}" for text in jobs), *["--fixed"] * fixed]
    return pytest.param(options, verdict, reason, layout, hours, id=name)


CASES = [
    case("no_waits", ["20/day 1h 6G 12%"], 4, "leave", "no_waits"),
    case("small_jobs", [SMALL], 2, "partition", "faster", ["auto"] * 2, (1.0, 1.9)),
    case("small_jobs_fixed", [SMALL], 2, "partition", "faster", [SEVEN, "whole"], (1.0, 1.9), fixed=True),
    case("large_jobs", ["11/day 8h 70G 95%"], 4, "leave", "nothing_fits"),
    case("two_gpu_jobs", ["9/day 5h 30G 90% gpus=2"], 4, "leave", "nothing_fits"),
    case("small_and_large", ["60/day 45m 8G 14%", "5/day 8h 70G 95%"], 4, "partition", "faster",
         [SEVEN, "whole", "whole", "whole"], (1.5, 2.1)),
    case("full_load", ["44/day 1h 6G 100%"], 2, "leave", "small_gain"),
    case("half_load", ["44/day 1h 6G 50%"], 2, "partition", "faster", ["auto"] * 2, (1.1, 2.3)),
    case("preallocation", ["44/day 1h 60G 10%"], 2, "unknown", "preallocation"),
    case("not_measured", ["44/day 1h"], 2, "unknown", "unmeasured"),
    case("half_memory", ["44/day 1h 25G 35%"], 2, "partition", "faster", ["auto"] * 2, (1.1, 1.7)),
    case("overload", ["40/day 8h 15G 25%"], 1, "more_gpus", "faster", ["auto"]),
    case("already_on_slices", ["250/day 30m 8G 14% slice=1g.10gb"], 2, "leave", "no_waits"),
    case("day_and_night", [BY_DAY, "10/day 4h 70G 95% 17-20"], 4, "partition", "faster", ["auto"] * 4, (1.1, 1.3)),
    case("day_and_night_fixed", [BY_DAY, "10/day 4h 70G 95% 17-20"], 4, "partition", "faster",
         [SEVEN] * 3 + ["whole"] * 5, (1.2, 1.4), fixed=True),
    case("limits_longer_than_the_night", [BY_DAY, "5/day 8h 70G 95% 17-20"], 4, "partition", "faster",
         [SEVEN, SEVEN, "whole", "whole"], (1.7, 2.5), fixed=True),
    case("short_waits", ["36/day 1h 6G 12%"], 2, "perhaps", "faster_at_best", ["auto"] * 2, (1.0, 1.9)),
    case("a30", ["44/day 1h 4G 20%"], "a30:2", "partition", "faster", ["auto"] * 2, (1.0, 1.6)),
    case("no_mig", [SMALL], "rtx4090:2", "share", "faster", ["shared"] * 2),
    case("no_mig_fixed", [SMALL], "rtx4090:2", "leave", "nothing_fits", fixed=True),
]


@pytest.mark.parametrize("options, verdict, reason, layout, hours", CASES)
def test_verdict(box, options, verdict, reason, layout, hours):
    done = box.divvy.run("advise", "--json", *options, check=False, timeout=600)
    advice = json.loads(done.stdout)
    assert (advice["verdict"], advice["reason"]) == (verdict, reason)
    assert done.returncode == (10 if verdict == "unknown" else 0)
    gpus = (advice["layout"] or []) + (advice["night_layout"] or [])
    assert ([gpu["slices"] or gpu["mode"] for gpu in gpus] or None) == layout
    if hours:
        assert [advice["chosen"][replay]["completion_mean_s"] / 3600 for replay in ("fast", "slow")] == pytest.approx(
            hours, rel=0.15)
    if verdict == "more_gpus":
        assert (advice["gpus_needed"]["fast"], advice["gpus_needed"]["slow"]) == (5, 8)

    files = sorted(path.name for path in box.folder.glob("*.yaml"))
    assert files == sorted(filter(None, (advice["file"], advice["night_file"])))
    assert len(files) == len(gpus) // len(advice["gpus"])
    for file in files:
        box.divvy.run("layout", "check", file, "--board", options[1])
