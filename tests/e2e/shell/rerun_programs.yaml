# Programs whose second run depends on the files of the first. tests/lib/shell_projects.py describes the keys.
# test_reruns_as_in_a_shell.py adds epoch.sh, with which the second task runs out of memory once, in its second epoch.

append_to_a_table:
  files:
    train.sh: |
      for epoch in 1 2 3; do
          bash epoch.sh $1 $epoch || exit
          echo $epoch,0.$epoch >>metrics$1.csv
      done

resume_from_a_checkpoint:
  files:
    train.sh: |
      done=$(cat checkpoint$1 2>/dev/null || echo 0)
      for epoch in 1 2 3; do
          bash epoch.sh $1 $epoch || exit
          echo $((done + epoch)) >checkpoint$1
      done

number_the_run_directory:
  after: cat runs*/exp1/best.pt
  files:
    train.sh: |
      mkdir -p runs$1
      run=runs$1/exp$(($(ls runs$1 | wc -l) + 1))
      mkdir $run
      for epoch in 1 2 3; do
          bash epoch.sh $1 $epoch || exit
          echo epoch $epoch >$run/best.pt
      done
