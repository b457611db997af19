"""JupyterLab and JupyterHub in Chromium, as docs/user/notebooks.md sets them up, on `lab` with the host-wide filter.

tests/long/programs/jupyter installs them in the directory that JUPYTER_PROGRAMS names.
"""
import json
import os
import pathlib
import re
import time

import pytest

from filtered_lab import filtered_lab
from harness import SOURCE, until
from services import free_port

pytestmark = pytest.mark.root
PROGRAMS = pathlib.Path(os.environ.get("JUPYTER_PROGRAMS", "/nowhere"))
GUIDE = (SOURCE / "docs/user/notebooks.md").read_text()
ACTIVATE = ". /opt/jupyterhub/bin/activate\n"
SHIFT_ENTER = "\ue008\ue007"
OUTPUT = ".jp-OutputArea-output"
OFFLINE = {
    "jupyter_server_config": {"LabApp": {"extension_manager": "readonly"}},
    "labconfig/page_config": {"buildCheck": False},
    "labconfig/default_setting_overrides": {"@jupyterlab/apputils-extension:notification": {"fetchNews": "false"}},
}
REPORT_ANOTHER_JOB = """import os, requests; e = os.environ
print(requests.post(e["JUPYTERHUB_API_URL"] + "/batchspawner", headers={"Authorization": "token " + e["JUPYTERHUB_API_TOKEN"]},
json={"port": e["JUPYTERHUB_SERVICE_URL"].split(":")[2].split("/")[0], "job_id": "999"}).text)"""


@pytest.fixture
def lab(box):
    if not PROGRAMS.exists():
        pytest.skip("JupyterLab is missing; tests/long/programs/jupyter installs it")
    mounts = {"/opt/jupyterhub": PROGRAMS / "venv", "/opt/proxy": PROGRAMS / "proxy", "/opt/sudo": PROGRAMS / "sudo"}
    with filtered_lab(box, mounts) as server:
        server.shell("mkdir -p /etc/jupyter/labconfig")
        for name, settings in OFFLINE.items():
            server.shell(f"echo '{json.dumps(settings)}' >/etc/jupyter/{name}.json")
        yield server
        print(server.shell("divvy queue --ended; tail -n 40 /var/log/jupyter*.log */.jupyter*.log", check=False).stdout)


def block(language):
    return re.search(rf"^```{language}\n(.*?)^```$", GUIDE, re.MULTILINE | re.DOTALL)[1]


def jobs(lab, user="anna"):
    return [(job["name"], job["state"]) for job in lab.divvy("queue")["jobs"] if job["user"] == user]


def occupy(lab):
    """Leaves gpu3, which ben's job holds for up to two hours, as the only GPU."""
    lab.shell("for gpu in gpu0 gpu1 gpu2; do divvy pool $gpu off; done")
    job = lab.submit("ben", "--gpus", "1", "--time", "2h")
    assert lab.gpus_of(job) == [3]
    return job


def new_notebook(page, kernel):
    page.click(".jp-LauncherCard[data-category=Notebook]", kernel)
    page.wait_text(".jp-StatusBar-TextItem", "| Idle")  # JupyterLab ignores a cell before it has a session


def run_cell(page, code):
    page.js("return [...document.querySelectorAll('.jp-Cell .cm-content')].pop()").click()
    page.js("document.execCommand('insertText', false, arguments[0])", code)
    page.press(SHIFT_ENTER)


def kernel_menu(page, item):
    page.click(".lm-MenuBar-item", "Kernel")
    page.click(".lm-Menu-item", item)


def test_jupyterlab_explains_the_wait_then_runs_the_cell_on_a_gpu(lab, page):
    holder, port = occupy(lab), free_port()
    commands = block("sh").replace("8899", str(port)).rstrip()
    server = lab.shell(f"{ACTIVATE}{commands} >.jupyterlab.log 2>&1 &\necho $!", "anna").stdout.split()[-1]
    url = until(lambda: re.search(r"http://localhost:\d+/lab\?token=\w+", lab.shell("cat anna/.jupyterlab.log").stdout),
                "Jupyter prints its URL", every=0.3)[0]
    page.driver.get(url)
    new_notebook(page, "Divvy")
    assert jobs(lab) == []
    run_cell(page, "!divvy-probe --mem 1G")
    assert re.search(rf"is waiting.*#{holder} ben.* start by .*\d:\d\d", page.wait_text(OUTPUT, "runs as soon as"))
    page.screenshot("jupyter-waiting")
    lab.cancel(holder)
    page.wait_text(OUTPUT, "RTX 4090")

    run_cell(page, re.search(r"`(!divvy change .*?)`", GUIDE)[1] + "\nimport time; print('asleep'); time.sleep(600)")
    page.wait_text(OUTPUT, "asleep")
    [first] = lab.divvy("queue")["jobs"]
    assert first["limit_us"] == 5 * 3600e6
    kernel_menu(page, "Interrupt Kernel")
    page.wait_text(OUTPUT, "KeyboardInterrupt")

    kernel_menu(page, "Restart Kernel…")
    page.click(".jp-Dialog button", "Restart")
    until(lambda: lab.divvy("show", str(first["id"]))["state"] == "completed", "the old kernel exits", every=0.2)
    assert len(jobs(lab)) == 1
    page.wait_text(".jp-StatusBar-TextItem", "| Idle")
    run_cell(page, "print(time)")
    page.wait_text(OUTPUT, "name 'time' is not defined")
    [second] = lab.divvy("queue")["jobs"]
    lab.shell(f"divvy change {second['id']} --time {int(time.time() - second['start_wall_us'] / 1e6) + 20}s")
    page.wait_text(OUTPUT, "time limit")  # although no cell runs
    page.screenshot("jupyter-warning")
    page.wait_text(OUTPUT, "variables are lost")
    run_cell(page, "6 * 7")
    until(lambda: "42" in page.texts(OUTPUT), "the cell runs in a new job", every=0.2)
    page.screenshot("jupyter-running")
    kernel_menu(page, "Shut Down Kernel")
    until(lambda: jobs(lab) == [], "the GPU is free", every=0.2)

    page.click("button, jp-button", "No Kernel")
    page.js("const s = document.querySelector('.jp-Dialog select');"
            "s.value = [...s.options].find(o => o.text.includes('Divvy')).value")
    page.click(".jp-Dialog button", "Select")
    page.wait_text(".jp-StatusBar-TextItem", "| Idle")
    assert jobs(lab) == []
    run_cell(page, "pass")
    until(lambda: jobs(lab) == [("Untitled.ipynb", "running")], "the cell starts a job", every=0.2)
    lab.shell(f"kill -KILL {server}")
    until(lambda: jobs(lab) == [], "the job ends with Jupyter", every=0.2)


def start_hub(lab):
    """With the real sudo, and Divvy's commands where its package puts them. Returns the hub's URL."""
    ports = [free_port() for _ in range(3)]
    simulator = {name: value for name, value in lab.env.items() if name.startswith("DIVVY_")}
    (lab.folder / "bin/sudo").unlink()
    (lab.folder / "home/jupyterhub_config.py").write_text(block("python") + f"""
c.JupyterHub.bind_url = "http://127.0.0.1:{ports[0]}"
c.JupyterHub.hub_bind_url = "http://127.0.0.1:{ports[1]}"
c.ConfigurableHTTPProxy.api_url = "http://127.0.0.1:{ports[2]}"
c.JupyterHub.authenticator_class = "dummy"
c.Authenticator.allowed_users = {{"anna"}}
c.Spawner.environment = {simulator}
c.Spawner.poll_interval = 1
""")
    lab.shell(f"""set -e
        sed -i "s,:/home/anna:,:$PWD/anna:," /etc/passwd
        mkdir -p /run/usr/bin /run/usr/libexec/divvy
        ln -s {lab.folder}/programs/divvy /run/usr/bin/
        ln -s {lab.folder}/programs/srun /run/usr/libexec/divvy/slurm
        mount -t overlay -o lowerdir=/run/usr:/opt/sudo/usr:/usr none /usr
        cp -r /opt/sudo/etc/. /etc && chmod 440 /etc/sudoers
        {ACTIVATE}PATH=$PATH:/opt/proxy/node_modules/.bin jupyterhub >/var/log/jupyterhub.log 2>&1 &""")
    until(lambda: "JupyterHub is now running" in lab.shell("cat /var/log/jupyterhub.log").stdout, "the hub runs", every=0.3)
    return f"http://localhost:{ports[0]}"


def spawn(page, hub, size):
    page.driver.get(f"{hub}/hub/spawn")
    page.click("option", size)
    page.click("button[type=submit]", "Start")


def stop_server(lab, page, hub):
    page.driver.get(f"{hub}/hub/home")
    until(lambda: page.js("return window.jQuery?._data(document.getElementById('stop'), 'events') != null"),
          "the button works", every=0.2)
    page.click("#stop")
    page.wait_text("#start", "Start My Server")
    until(lambda: jobs(lab) == [], "the user's jobs end", every=0.2)


def test_jupyterhub_starts_each_size_through_sudo(lab, page):
    holder, hub = occupy(lab), start_hub(lab)
    probe = f"!LD_LIBRARY_PATH={lab.env['LD_LIBRARY_PATH']} {lab.folder}/programs/divvy-probe --mem 1G"
    page.driver.get(f"{hub}/hub/login")
    page.element("#username_input").send_keys("anna")
    page.click("#login_submit")
    page.wait_text("option", "8 GB")
    spawn(page, hub, "8 GB")
    assert re.search(rf"until .*\d:\d\d \(#{holder} ben\)", page.wait_text("#progress-message", "ben"))
    lab.cancel(holder)
    new_notebook(page, "Python 3")
    run_cell(page, probe)
    page.wait_text(OUTPUT, "RTX 4090")
    [job] = lab.divvy("queue")["jobs"]
    assert (job["user"], job["name"], job["request"]["mem_bytes"]) == ("anna", "jupyterhub", 8 << 30)

    run_cell(page, REPORT_ANOTHER_JOB)  # the hub must ignore it, or it would lose track of this one
    page.wait_text(OUTPUT, "data configured")
    lab.shell(f"kill {lab.divvy('status')['pid']}")
    until(lambda: "squeue: error" in lab.shell("cat /var/log/jupyterhub.log").stdout, "a poll fails", every=0.3)
    lab.shell("setsid divvyd >>/var/log/divvyd.log 2>&1 & divvy status --wait 30s")
    stop_server(lab, page, hub)

    spawn(page, hub, "A whole GPU")
    page.wait_text(".lm-MenuBar-item", "Kernel")
    assert lab.divvy("queue")["jobs"][0]["request"]["kind"] == "cards"
    stop_server(lab, page, hub)

    lab.shell(f"{ACTIVATE}divvy ide jupyter --gpu-mem 8G && rm -rf .jupyter/lab/workspaces", "anna")
    spawn(page, hub, "No GPU")
    new_notebook(page, "Divvy")
    run_cell(page, probe)
    page.wait_text(OUTPUT, "RTX 4090")
    assert sorted(jobs(lab)) == [("Untitled1.ipynb", "running"), ("jupyterhub", "running")]
    stop_server(lab, page, hub)
