"""frozen.py - a git project whose jobs wait in a personal queue, with the kinds of data that 0.6.0 added.

`record` stores it in RELEASE/frozen, in the format of project.py, and test_frozen.py continues it
with the current programs. The queue has these jobs:

    1      a held job with --freeze. Its script and its settings were edited since.
    2      a job with --freeze that waits for job 1
    3      a frozen job that ran after that edit, and left a process behind. It has a note on each.
    4-6    a sweep whose last lines are recorded, and whose output files are gone. Its second task failed.
    7      the rerun of that task, with a corrected command, which has completed
    8-10   a frozen sweep with --max-failures 1. Its first task failed, so the others are held.
    11     a job that failed
    12     its rerun, with a corrected command and environment, and a distant --begin
"""

import project

STATES = [
    *("pending", "pending", "completed"),
    *("completed", "failed", "completed", "completed"),
    *("failed", "pending", "pending"),
    *("failed", "pending"),
]
SUBMISSIONS = r"""
mkdir -p net/data && cd net
printf 'data/\n*.out\n' >.gitignore
echo images >data/train
echo 'rate: 0.1' >base.yaml
echo '[ ! -e broken-$1 ] && echo submitted $(cat base.yaml data/train) >model-$1' >train.sh
echo 'echo epoch 1; [ $1 != 2 ] || [ "$2" = --clip ] || { echo loss is NaN; exit 3; }; echo accuracy 0.9$1' >score.sh
git init -q && git add -A
submit="divvy submit --env none --gpus 1"
$submit --freeze --hold -- sh train.sh held
$submit --freeze --dependency afterok:1 -- sh train.sh waiting
$submit --freeze --hold -- sh -c 'sh train.sh noted; sleep 1000 &'

$submit --param seed=1..3 -- sh score.sh {seed}
divvy wait 4 || divvy submit --again 4 --sweep --failed -- sh score.sh {seed} --clip
divvy wait --sweep 4
rm *.out

$submit --freeze --hold --max-failures 1 --param n=1..3 --array %1 -- sh train.sh task{n}
echo 'echo edited $(cat base.yaml) >model-$1' >train.sh
echo 'rate: 0.25' >base.yaml
touch broken-task1
divvy release 3 8
$submit -- false
divvy wait 3 8_0 11 || rm broken-task1
divvy submit --again 11 --begin now+3650d --env COLOUR=green -- sh -c 'echo $COLOUR >colour'
"""


def record(target):
    project.record(target, SUBMISSIONS, STATES)
