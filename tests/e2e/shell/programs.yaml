# Small projects with the habits of researchers. tests/lib/shell_projects.py describes the keys.

# ---- finding data ----

rglob_images:
  ignore: "*.jpg"
  before: |
    mkdir -p data/cats data/dogs
    echo 'classes: 2' >data/data.yaml
    touch data/{1..10}.jpg data/{cats,dogs}/{1..45}.jpg
  files:
    train.py: |
      import pathlib
      print(len(list(pathlib.Path("data").rglob("*.jpg"))), "images")

find_shards:
  ignore: data/
  before: mkdir -p data/train && for n in 1 2 3; do seq $n >"data/train/shard $n.txt"; done
  files:
    train.sh: find data -type f -name '*.txt' -print0 | sort -z | xargs -0r wc -l | tee index$1.txt

walk_beside_a_download_script:
  ignore: data/speakers/
  before: mkdir -p data/speakers/{a,b} && touch data/speakers/{a,b}/{1,2}.wav
  files:
    data/download.sh: echo downloading
    train.py: |
      import os
      print(sorted(os.path.join(top, name) for top, _, names in os.walk("data") for name in names))

data_outside_the_project:
  ignore: data
  before: mkdir ../corpus ../../datasets && echo near >../corpus/text && echo far >../../datasets/text && ln -s ../corpus data
  files:
    train.sh: cat data/text ../corpus/text ../../datasets/text ~/datasets/text && readlink data

unpack_once:
  before: mkdir raw && seq 5 >raw/rows && tar -czf raw.tgz --mtime=@0 raw && rm -r raw
  files:
    train.sh: |
      [ -d raw ] || { echo unpacking; tar -xzf raw.tgz && rm raw.tgz; }
      sed -n "$1p" raw/rows

cache_by_modification_time:
  before: echo old >tokens.cache && touch -d 2001-01-01 tokens.cache
  files:
    tokenizer.json: '{"lower": true}'
    train.py: |
      import os, pathlib
      stamp = os.path.getmtime("tokenizer.json")
      if stamp > os.path.getmtime("tokens.cache"):
          print("tokenizing")
          pathlib.Path("tokens.cache").write_text(f"{stamp} {open('tokenizer.json').read()}")

# ---- numbering and recording runs ----

next_run_number:
  ignore: runs/
  files:
    train.py: |
      import itertools, pathlib, sys
      run = next(path for n in itertools.count(1) if not (path := pathlib.Path(f"runs/exp{n}")).exists())
      run.mkdir(parents=True)
      (run / "hparams.yaml").write_text(f"seed: {sys.argv[1]}\n")
      print("saved to", run)

count_run_directories:
  before: mkdir -p logs/version_{0,1} && echo first >logs/version_0/model && echo second >logs/version_1/model
  files:
    logs/plot.py: print("plot")
    train.sh: |
      run=logs/version_$(find logs -mindepth 1 -maxdepth 1 -type d | wc -l)
      mkdir -p $run && echo seed $1 >$run/model

link_to_the_latest_run:
  files:
    train.sh: |
      [ ! -e latest ] || echo "after $(cat latest/model)"
      mkdir run$1 && echo seed $1 >run$1/model && ln -sfn "$PWD/run$1" latest

append_to_a_tracked_table:
  files:
    results.csv: seed,accuracy
    train.sh: echo "$1,0.9$1" >>results.csv && wc -l results.csv

sqlite_study:
  together: true
  files:
    train.py: |
      import sqlite3, sys
      with sqlite3.connect("study.db", timeout=600) as db:
          db.execute("INSERT INTO trials VALUES (?)", sys.argv[1:])
  before: sqlite3 study.db 'CREATE TABLE trials (seed)'
  after: sqlite3 study.db 'SELECT * FROM trials ORDER BY seed' && rm study.db

change_to_the_output_directory:
  together: true
  files:
    conf/config.yaml: "lr: 0.1"
    train.py: |
      import os, pathlib, sys
      root = pathlib.Path(__file__).resolve().parent
      os.makedirs(f"outputs/{sys.argv[1]}")
      os.chdir(f"outputs/{sys.argv[1]}")
      pathlib.Path("config.yaml").write_text(f"{(root / 'conf/config.yaml').read_text()}root: {root}\ncwd: {os.getcwd()}\n")

# ---- checkpoints ----

keep_two_checkpoints:
  before: mkdir -p out/step-0 && echo '{}' >out/step-0/config.json && echo 0 >out/step-0/weights
  files:
    train.py: |
      import pathlib, shutil, sys
      new = pathlib.Path(f"out/step-{sys.argv[1]}")
      new.mkdir()
      (new / "config.json").write_text("{}")
      (new / "weights").write_text(sys.argv[1])
      for old in sorted(new.parent.iterdir())[:-2]:
          shutil.rmtree(old)

rotate_by_renaming:
  ignore: "*.pt"
  before: echo 0 >last.pt
  files:
    train.sh: |
      [ ! -e previous.pt ] || mv previous.pt oldest.pt
      mv last.pt previous.pt && echo $1 >last.pt
      [ $1 != 2 ] || ln last.pt best.pt

resume_and_save_atomically:
  files:
    train.py: |
      import json, os, tempfile
      state = json.load(open("state.json")) if os.path.exists("state.json") else {"epoch": 0}
      print("resuming at", state["epoch"])
      with tempfile.NamedTemporaryFile("w", dir=".", delete=False) as new:
          json.dump({"epoch": state["epoch"] + 10}, new)
      os.replace(new.name, "state.json")

resume_from_a_recorded_path:
  files:
    train.py: |
      import os, pathlib, sys
      work = pathlib.Path(os.path.abspath("../work_dirs"))
      work.mkdir(exist_ok=True)
      (work / f"epoch{sys.argv[1]}").write_text("weights\n")
      (work / "last_checkpoint").write_text(f"{work}/epoch{sys.argv[1]}")
  after: cat "$(cat ../work_dirs/last_checkpoint)"

evaluate_the_previous_model:
  before: mkdir model && echo 0 >model/config.json && echo 0 >model/weights.bin
  files:
    train.py: |
      import pathlib, sys
      for path in sorted(pathlib.Path("model").iterdir()):
          print(path, path.read_text())
          path.write_text(sys.argv[1])

# ---- cleaning and archiving ----

rmtree_for_a_fresh_start:
  ignore: out/
  before: mkdir out && echo old >out/epoch9
  files:
    train.py: |
      import os, shutil, sys
      shutil.rmtree("out", ignore_errors=True)
      os.makedirs("out", exist_ok=True)
      open(f"out/epoch{sys.argv[1]}", "w").close()
      print("evaluating", max(os.listdir("out")))

rm_for_a_fresh_start:
  ignore: out/
  before: mkdir out && echo old >out/epoch9
  files:
    train.sh: rm -rf out && mkdir out && echo new >out/epoch$1 && ls out

copy_each_result:
  ignore: out/
  before: mkdir out kept
  files:
    train.sh: echo seed $1 >out/model && cp -r out kept/seed$1

move_each_result:
  before: mkdir out ~/archive && echo old >out/model
  files:
    train.sh: mv out ~/archive/before$1 && mkdir out && echo seed $1 >out/model

tar_each_result:
  ignore: out/
  before: mkdir out
  files:
    train.sh: echo seed $1 >out/model && tar -cf seed$1.tar --mtime=@0 out && tar -tf seed$1.tar

copy_the_code_with_python:
  files:
    src/model.py: WIDTH = 64
    train.py: |
      import shutil, sys
      shutil.copytree("src", f"runs/{sys.argv[1]}/src")
      shutil.copy2(__file__, f"runs/{sys.argv[1]}")

copy_the_settings_with_cp:
  files:
    config.yaml: "lr: 0.1"
    train.sh: mkdir -p runs/$1 && cp config.yaml runs/$1/ && cat config.yaml

list_all_code:
  files:
    src/model.py: WIDTH = 64
    train.sh: find . -name '*.py' | sort >code$1.txt

back_up_the_whole_project:
  tasks: 1
  files:
    train.sh: tar -c --exclude=.git . | tar -t | sort

# ---- imports and settings ----

package_as_a_module:
  command: python3 -m net.train
  files:
    net/__init__.py: ""
    net/layers.py: WIDTH = 64
    net/defaults.yaml: "depth: 4"
    net/train.py: |
      import pkgutil, net
      from . import layers
      print(layers.WIDTH, pkgutil.get_data("net", "defaults.yaml"), [one.name for one in pkgutil.iter_modules(net.__path__)])

working_copy_before_the_installed_one:
  before: |
    site=$(python3 -c 'import site; print(site.getusersitepackages())')
    mkdir -p "$site" && echo 'VERSION = "installed"' >"$site/model.py"
  files:
    model.py: VERSION = "working copy"
    scripts/fit.py: import model; print(model.VERSION)
    train.sh: |
      PYTHONPATH=$PYTHONPATH:vendor python3 scripts/fit.py
      PYTHONPATH=vendor:$PYTHONPATH python3 scripts/fit.py
      python3 scripts/fit.py

default_python_path:
  files:
    src/model.py: WIDTH = 64
    train.sh: PYTHONPATH=${PYTHONPATH:-src} python3 -c 'import model; print(model.WIDTH)'

editable_install_in_a_venv:
  ignore: .venv/
  before: python3 -m venv --without-pip .venv && for site in .venv/lib/*/site-packages; do echo "$PWD/src" >$site/net.pth; done
  files:
    src/net/__init__.py: WIDTH = 64
    train.sh: . .venv/bin/activate && python -c 'import net; print(net.WIDTH, net.__file__)'

own_sitecustomize:
  env: {PYTHONPATH: tools}
  files:
    tools/sitecustomize.py: SEED = 7
    train.py: import sys; print(sys.modules["sitecustomize"].SEED)

spawned_workers:
  tasks: 1
  files:
    loader.py: "def load(index): return index * index"
    train.py: |
      import multiprocessing, loader
      if __name__ == "__main__":
          with multiprocessing.get_context("spawn").Pool(1) as pool:
              print(pool.map(loader.load, range(4)))

sourced_settings:
  command: scripts/run.sh
  env: {NOTE: "it's 50% of \"$all\"\nin 两行", EMPTY: ""}
  files:
    env.sh: LR=0.1
    scripts/run.sh: |
      #!/bin/sh
      cd "$(dirname "$0")/.." && . ./env.sh
      echo "$0 $LR $NOTE ${EMPTY-unset} $(umask)"

sed_on_the_settings:
  files:
    config.yaml: "seed: 0"
    train.sh: |
      sed -i "s/seed: .*/seed: $1/" config.yaml
      python3 -c 'print(open("config.yaml").readline())'

python_rewrites_the_settings:
  files:
    config.yaml: "epochs: 1"
    train.py: |
      with open("config.yaml", "r+") as file:
          text = file.read()
          print(text)
          file.seek(0)
          file.write(text.replace("1", "10"))
          file.truncate()

launcher_with_its_own_environment:
  files:
    worker.py: import os; print("rank", os.environ["RANK"])
    train.py: |
      import os, subprocess, sys
      subprocess.run([sys.executable, "worker.py"], env={"RANK": "0"}, check=True)
      os.system("RANK=1 LD_PRELOAD=libm.so.6 python3 worker.py")

overrides_with_punctuation:
  command: sh run.sh '+tags=[a,b]' '{"lr":0.1}' '${oc.env:HOME}' '' '50%j' '~/data' '#1' "it's" '*.sh'
  files:
    run.sh: printf '<%s>' "$@"

# ---- builds ----

compile_if_outdated:
  ignore: build/
  files:
    kernel.c: "int width(void) { return 64; }"
    train.sh: |
      [ build/kernel.so -nt kernel.c ] || { echo building; mkdir -p build; cc -shared -nostdlib -o build/kernel.so kernel.c; }
      python3 -c 'import ctypes; print(ctypes.CDLL("build/kernel.so").width())'

ninja_pipeline:
  files:
    features.sh: tr a-z A-Z
    words.txt: cat and dog
    build.ninja: |
      rule extract
        command = sh features.sh <$in >$out
      build features.txt: extract words.txt | features.sh
    train.sh: ninja && cat features.txt
  after: ninja && rm .ninja_log

generated_module:
  files:
    version.py: BUILD = 0
    train.sh: echo "BUILD = $1" >version.py && python3 -Bc 'import version; print(version.BUILD)'

# ---- git ----

record_the_commit:
  ignore: "*.log"
  files:
    logs/.gitkeep: ""
    train.sh: git describe --always --dirty >logs/$1.log && git status --short && git diff

commit_the_scores:
  ignore: outputs/
  files:
    train.sh: |
      mkdir -p outputs scores && echo weights >outputs/model$1 && echo 0.9$1 >scores/$1.txt
      git add scores && git commit -qm "Add the score of seed $1"
  after: git stash -u && git log --stat

start_at_the_top_of_the_repository:
  directory: experiments
  command: bash run.sh
  files:
    settings.toml: lr = 0.1
    experiments/run.sh: cd "$(git rev-parse --show-toplevel)" && cat settings.toml >used$1.txt

git_clean_before_each_run:
  ignore: out/
  before: mkdir out && echo old >out/model
  files:
    train.sh: git clean -qfdx && mkdir out && echo seed $1 >out/model

check_out_each_variant:
  before: for n in 1 2 3; do echo "echo variant $n" >model.sh; git commit -qam $n; git tag v$n; done
  files:
    model.sh: echo base
    train.sh: git checkout -q v$1 -- model.sh && sh model.sh

# ---- background processes ----

forgotten_monitor:
  files:
    train.sh: |
      sleep 600 &
      echo 0.9$1

monitor_stopped_by_a_trap:
  files:
    train.sh: |
      sleep 600 &
      trap 'kill $!; wait $!; echo "the monitor ended with $?"' EXIT
      until [ "$(cat /proc/$!/comm)" = sleep ]; do sleep 0.01; done
      echo 0.9$1

monitor_stopped_with_its_group:
  files:
    train.sh: |
      sleep 600 &
      until [ "$(cat /proc/$!/comm)" = sleep ]; do sleep 0.01; done
      trap 'trap "" TERM; kill 0' EXIT
      echo 0.9$1

save_on_an_interrupt:
  files:
    train.py: |
      import os, signal, time
      try:
          os.kill(os.getpid(), signal.SIGINT)
          time.sleep(10)
      except KeyboardInterrupt:
          open("interrupted.pt", "a").close()

folds_in_parallel:
  files:
    train.sh: |
      for fold in a b c; do echo $fold $1 >fold-$fold & done
      wait
      cat fold-*

log_through_tee:
  long: true
  files:
    train.sh: |
      exec 9>>log.lock
      flock 9
      exec > >(tee train$1.log)
      seq 20000
  after: flock log.lock true

unfinished_upload:
  tasks: 1
  files:
    train.sh: |
      echo weights >model
      exec 9>upload.lock
      flock 9
      { until [ -e ~/online ]; do sleep 0.05; done; cp model ~/uploaded; } &
  after: touch ~/online && flock upload.lock true

# ---- output and exit status ----

one_seed_diverges:
  status: [0, 1, 0]
  files:
    train.py: |
      import sys
      print("epoch 1")
      if sys.argv[1] == "2":
          raise ValueError("the loss is nan")

progress_bar_and_pipes:
  status: [141, 141, 141]
  files:
    train.sh: |
      set -o pipefail
      read -r answer || echo 'no input'
      printf '\r 50%%\r100%% \033[32m完成\033[0m \377' >&2
      yes | head -c 3

results_file_as_an_argument:
  command: sh score.sh scores.json
  before: echo '{}' >scores.json
  files:
    score.sh: echo "[$2]" >>"$1" && echo 0.91

# ---- batches that shrink when memory is short ----

batches_of_one_size:
  together: true
  long: true
  env: {BATCHES: 32 32 32}
  files: &halving
    train.sh: |
      batch=$(echo $BATCHES | cut -d ' ' -f $1)
      until divvy-probe -q --mem $((batch * 96))M --seconds 3 --load 20 --kernel-us 20000 2>/dev/null; do
          batch=$((batch / 2))
          [ $batch -gt 0 ] || exit 1
      done
      echo "trained with $batch" | tee result$1

growing_batches:
  together: true
  long: true
  env: {BATCHES: 32 256 256}
  files: *halving

largest_batches_in_the_middle:
  together: true
  long: true
  tasks: 4
  env: {BATCHES: 32 256 256 32}
  files: *halving
