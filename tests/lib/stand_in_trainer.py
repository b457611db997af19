"""stand_in_trainer.py METHOD SIGNAL - behaves like a Transformers Trainer with enable_jit_checkpoint.

Its handler only sets a flag. It takes some more batches from two workers, saves and exits, and it fails
if a worker dies. METHOD is how multiprocessing starts them, or "loader" for PyTorch's name and handler.
"""
import multiprocessing
import os
import pathlib
import signal
import sys
import time


def die(number, _):
    signal.signal(number, signal.SIG_DFL)
    os.kill(os.getpid(), number)


def load(pipe, method, number):
    signal.signal(number, die if method == "loader" else signal.SIG_DFL)
    if method == "loader":
        pathlib.Path("/proc/self/comm").write_text("pt_data_worker")
    while True:
        pipe.send(pipe.recv())


def main(method, name):
    number, told = signal.Signals[name], []
    signal.signal(number, lambda *_: told.append(True))
    context = multiprocessing.get_context("fork" if method == "loader" else method)
    pipes = []
    for _ in range(2):
        ours, theirs = context.Pipe()
        context.Process(target=load, args=(theirs, method, number), daemon=True).start()
        theirs.close()
        pipes.append(ours)

    def step():
        for pipe in pipes:
            pipe.send("batch")
            pipe.recv()
        time.sleep(0.02)

    step()
    print("training", flush=True)
    while not told:
        step()
    for _ in range(15):
        step()
    pathlib.Path("checkpoint").write_text("saved")
    os._exit(0)  # leaves its workers behind


if __name__ == "__main__":
    main(*sys.argv[1:])
