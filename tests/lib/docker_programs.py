#!/usr/bin/python3 -IS
"""Stand-ins for `docker` and `dockerd`, by the name of the link. docker_stand_in.py installs them.

They stop as the real ones do in tests/long/vm/machine/guest-outages. A container is a process in its cgroup, on
the host's files. The image is named "image", and its entrypoint sets ENTERED=yes.
"""

import json
import os
import signal
import socket
import sys

PLACE = os.path.dirname(os.path.abspath(sys.argv[0]))
SOCKET = f"{PLACE}/docker.sock"
ENTRYPOINT = ["env", "ENTERED=yes"]
DOCKERS_OWN_ERROR = 125


def request(message, fds=()):
    """Returns None if the daemon is away, or exits before it has replied."""
    with socket.socket(socket.AF_UNIX) as connection:
        try:
            connection.connect(SOCKET)
            socket.send_fds(connection, [json.dumps(message).encode()], fds)
            return json.loads(connection.recv(4096) or "null")
        except OSError:
            return None


def run_client(verb, *words):
    if verb == "run":
        image = words.index("image")
        options = [word.split("=", 1) for word in words[:image] if "=" in word]
        files = [value for name, value in options if name == "--env-file"]
        env = [line for file in files for line in open(file).read().splitlines()]
        status = request({"options": options, "env": env, "command": words[image + 1 :]}, [1, 2])
        return DOCKERS_OWN_ERROR if status is None else status
    if verb == "logs":
        request("follow", [1])
        return 0
    if request({}) is None:
        error = f"Cannot connect to the Docker daemon at unix://{SOCKET}."
        print(json.dumps({"ServerErrors": [error]}) if verb == "info" else error)
        return 1
    if verb == "info":
        print(json.dumps({"ServerVersion": "26.1.5", "CgroupDriver": "cgroupfs"}))
    elif verb == "image":
        template = words[1].removeprefix("--format=")
        print(template.replace("{{json .Config}}", json.dumps({"Entrypoint": ENTRYPOINT})))
    return 0


def run_container(message, streams):
    """Like Docker, it looks at the mounts and the working directory before it becomes the user."""
    options = dict(message["options"])
    os.dup2(streams[0], 1)
    os.dup2(streams[1], 2)
    for name, value in message["options"]:
        if name == "--mount" and ",src=" in value:
            os.stat(value.split(",src=")[1].split(",")[0])
    os.stat(options.get("--workdir", "/"))
    with open("/proc/mounts") as mounts:
        cgroups = next(line.split()[1] for line in mounts if line.split()[2] == "cgroup2")
    with open(f"{cgroups}{options['--cgroup-parent']}/cgroup.procs", "w") as procs:
        procs.write("0")
    uid, gid = map(int, options.get("--user", "0:0").split(":"))
    os.setgid(gid)
    os.setuid(uid)
    os.chdir(options.get("--workdir", "/"))
    entrypoint = [options["--entrypoint"]] if "--entrypoint" in options else ENTRYPOINT
    env = {**os.environ, **dict(line.split("=", 1) for line in message["env"])}
    os.execvpe(entrypoint[0], [*entrypoint, *message["command"]], env)


def start_container(message, streams):
    pid = os.fork()
    if pid == 0:
        try:
            run_container(message, streams)
        except OSError as error:
            print(f"docker: {error}", file=sys.stderr, flush=True)
        os._exit(DOCKERS_OWN_ERROR)
    for stream in streams:
        os.close(stream)
    return pid


def reply(connection, text):
    with connection:
        try:
            connection.sendall(text.encode())
        except OSError:
            pass  # the client is gone


def reap(containers, flags):
    while containers and (ended := os.waitpid(-1, flags))[0]:
        status = os.waitstatus_to_exitcode(ended[1])
        reply(containers.pop(ended[0]), str(status if status >= 0 else 128 - status))


def run_daemon(listener_fd, *options):
    listener = socket.socket(fileno=int(listener_fd))
    listener.set_inheritable(False)
    listener.settimeout(0.05)
    containers, followers, stopping = {}, [], []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    while not stopping:
        reap(containers, os.WNOHANG)
        try:
            connection = listener.accept()[0]
        except TimeoutError:
            continue
        data, streams, *_ = socket.recv_fds(connection, 1 << 20, 2)
        if data == b'"follow"':
            os.write(streams[0], b"following\n")
            os.close(streams[0])
            followers.append(connection)  # their logs end when the daemon does
        elif streams:
            containers[start_container(json.loads(data), streams)] = connection
        else:
            reply(connection, "HTTP/1.0 200 OK\r\n\r\nOK" if data.startswith(b"GET") else "0")
    listener.close()
    if "--live-restore" not in options:
        for pid in containers:
            os.kill(pid, signal.SIGTERM)
        reap(containers, 0)
    return 0


if __name__ == "__main__":
    sys.exit((run_daemon if sys.argv[0].endswith("dockerd") else run_client)(*sys.argv[1:]))
