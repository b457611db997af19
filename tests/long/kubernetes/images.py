"""
images.py - container images made from files of this machine, in the format of `docker save`.

`images.py FILE` writes Divvy's image from the build directory, without building packages.
"""
import hashlib
import io
import json
import pathlib
import platform
import re
import shutil
import sys
import tarfile
import tempfile

import harness

BUSYBOX, PROBE = "localhost/busybox:1", "localhost/probe:1"


def add_program(root, program, directory):
    """Copies a program and its shared libraries."""
    libraries = re.findall(r"(/\S+) \(0x", harness.run("ldd", program, check=False).stdout)
    libraries = [one for one in libraries if not one.startswith("/etc/")]  # tests/nvidia/host preloads its stand-in
    for source, target in [(program, f"{directory}/{pathlib.Path(program).name}"), *zip(libraries, libraries)]:
        path = pathlib.Path(f"{root}{target}")
        path.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, path)


def write(path, name, programs, boards=None):
    """An image with busybox and `programs`, which maps each to its directory."""
    layer = io.BytesIO()
    with tempfile.TemporaryDirectory() as directory, tarfile.open(fileobj=layer, mode="w") as tar:
        root = pathlib.Path(directory)
        for program, target in {shutil.which("busybox"): "/bin", **programs}.items():
            add_program(root, program, target)
        for applet in ("sh", "ls", "sleep", "env", "cat", "chroot"):
            (root / "bin" / applet).symlink_to("busybox")
        for empty in ("etc", "run", "var"):
            (root / empty).mkdir()
        (root / "etc/passwd").write_text("root:x:0:0:root:/:/bin/sh\n")
        (root / "etc/group").write_text("root:x:0:\n")
        (root / "var/run").symlink_to("/run")
        harness.run("/sbin/ldconfig", "-r", root)
        if boards:
            tar.add(boards, "usr/local/share/divvy/boards")
        for entry in root.iterdir():
            tar.add(entry, entry.name)
    config = {"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/bin"], "Cmd": ["/bin/sleep", "3600"]},
              "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer.getvalue()).hexdigest()]}}
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]
    with tarfile.open(path, "w") as tar:
        for member, data in (("config.json", json.dumps(config).encode()), ("layer.tar", layer.getvalue()),
                             ("manifest.json", json.dumps(manifest).encode())):
            entry = tarfile.TarInfo(member)
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
    return path


def write_probe(path):
    """A CUDA program with this distribution's linker and no driver library."""
    return write(path, PROBE, {harness.PROGRAMS / "divvy-probe": "/bin", "/sbin/ldconfig": "/bin"})


def write_divvy(path, build=harness.BUILD, boards=harness.SOURCE / "boards", tag=None):
    """The tag is the programs' version by default."""
    built = [*(build / "src").glob("divvy*"), *(build / "plugins/kubernetes").rglob("divvy-*")]
    programs = {program: "/bin" for program in built if program.is_file()}
    programs[build / "src/divvy-cdi-hook"] = "/usr/libexec/divvy"
    for library in (build / "src/shim").glob("*.so.1"):
        programs[library] = f"/usr/lib/{platform.machine()}-linux-gnu/divvy/shim"
    tag = tag or harness.run(build / "src/divvyd", "--version").stdout.split()[1]
    return write(path, f"localhost/divvy:{tag}", programs, boards)


if __name__ == "__main__":
    write_divvy(sys.argv[1])
