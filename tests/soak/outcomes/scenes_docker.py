"""Outages of Docker. The oracle then expects every job to complete, and no GPU to idle."""

import pwd

from docker_stand_in import DockerStandIn

from .lab import ANNA, BEN, LATE, Lab
from .scenes import HOUR, scene


@scene("setup share", "rtx4090:2", needs="BPF device filter")
def docker_is_down(lab: Lab) -> None:
    """It ends one job, and keeps two waiting. Their owner's plain job runs, as does a colleague's."""
    with DockerStandIn(lab.box) as docker:
        lab.reconfigure(docker.env, docker="on", docker_socket=str(docker.socket))
        home = str(docker.make_home(pwd.getpwnam(ANNA).pw_uid))
        contained = {"gpus": 1, "limit": HOUR, "in_docker": True, "directory": home}
        train = lab.submit("train", **contained)
        gate = lab.submit("gate", BEN, gpus=1, limit=HOUR)
        lab.started(train, gate)
        waiting = [lab.submit(f"task{index}", seconds=1, **contained) for index in range(2)]
        with lab.window("away", name=home):  # only the container jobs work there
            for run in train.runs:
                run.crashed = True
            docker.stop()
            lab.finish(gate)
            plain = [lab.submit(f"of-{user}", user, gpus=1, limit=HOUR, seconds=1) for user in (ANNA, BEN)]
            lab.ended(*plain, samples=LATE)
            docker.start()
        lab.finish(train)
        lab.ended(train, *waiting)
