"""kill_runner.py - runs one scenario of kill_stories.py with kill points armed."""
import harness
from kill_stories import STORIES
from kill_world import World


def tell(story, *arms):
    """Tells it with these (point, pass) armed; gives {point: passes}, [points that killed]."""
    function, _, world = STORIES[story]
    with World(**world) as w:
        w.start()
        told = function(w)
        next(told)
        w.record()
        for point, passes in arms:
            w.arm(point, passes)
        for _ in told:
            raise AssertionError(f"{story} yields twice")
        w.settle()
        for point, _ in arms:
            w.disarm(point)
        passed, killed = w.passed(), w.killed()
        said = w.stop()
        if said:
            raise harness.Failed("\n".join(said))
        return passed, killed
