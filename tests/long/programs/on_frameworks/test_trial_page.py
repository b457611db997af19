"""The commands for PyTorch in docs/user/trial.md, with the packages that are already downloaded."""
import re

import harness

TRAIN = """
import torch
torch.backends.cudnn.enabled = False
model = torch.nn.Sequential(torch.nn.Conv2d(3, 8, 3), torch.nn.BatchNorm2d(8), torch.nn.Flatten(),
                            torch.nn.Linear(8 * 30 * 30, 10)).cuda()
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
loss = torch.nn.functional.cross_entropy(model(torch.rand(4, 3, 32, 32).cuda()), torch.arange(4).cuda())
loss.backward()
optimizer.step()
print("loss", loss.item(), "on", torch.cuda.get_device_name())
"""


def test_a_script_runs_on_a_slice(box, python_packages):
    page = (harness.SOURCE / "docs/user/trial.md").read_text()
    (block,) = [block for block in re.findall(r"^```sh\n(.*?)^```$", page, re.M | re.S) if "build-runtime" in block]
    install, commands = block.split("\n", 1)
    assert install.startswith("python3 -m pip install --target build/torch torch ")
    (box.folder / "build").mkdir()
    for link, target in {"build/torch": python_packages, "build/demo": harness.BUILD, "divvy-torch": box.divvy.root,
                         "tests": harness.SOURCE / "tests"}.items():
        (box.folder / link).symlink_to(target)
    (box.folder / "train.py").write_text(TRAIN)
    env = {**box.machine.env, "HOME": str(box.folder), "PATH": "/usr/bin:/bin:/usr/local/bin"}
    # The trap ends divvyd after a failure, because it holds the output open.
    done = harness.run("bash", "-ec", f"trap 'kill $!' ERR\n{commands}", env=env, cwd=box.folder, timeout=600)
    assert re.search(r"^loss \S+ on NVIDIA A100.* MIG 1g.10gb$", done.stdout, re.M) and "not simulated" not in done.stderr
