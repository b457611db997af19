"""The files of a Slurm site for `divvy slurm conf` and `check`, with scripts in place of Slurm's programs."""

import json
import os

import harness

DATABASE = "ClusterName=c\nAccountingStorageType=accounting_storage/slurmdbd\nAccountingStorageEnforce=safe\n"
ROOT_ROWS = "c|root|||normal||||||\nc|root|root||||||||"


class Site:
    def __init__(self, box):
        self.box, self.etc, self.bin = box, box.folder / "etc", box.folder / "bin"
        self.etc.mkdir()
        self.bin.mkdir()
        self["gres.conf"] = "AutoDetect=nvml\n"
        for name, script in (("squeue", ""), ("slurmd", "echo slurm 22.05.8")):
            self.program(name, script)
        self.limits()

    def __getitem__(self, name):
        return (self.etc / name).read_text()

    def __setitem__(self, name, text):
        (self.etc / name).write_text(text)

    def program(self, name, script):
        harness.write_program(self.bin / name, f"#!/bin/sh\n{script}\n")

    def limits(self, qos="", associations=ROOT_ROWS):
        """Sets the rows that sacctmgr prints."""
        self.program("sacctmgr", f"""if [ "$3" = qos ]; then echo '{qos}'; else echo '{associations}'; fi""")

    def run(self, node, *words, check=True):
        return self.box.divvy.run(
            "slurm",
            *words,
            "--dir",
            self.etc,
            "--node",
            node,
            check=check,
            env={"PATH": f"{self.bin}:{os.environ['PATH']}"},
        )

    def patch(self, node, *options):
        """Returns the notes. A second patch must be empty."""
        done = self.run(node, "conf", "--diff", *options)
        (self.box.folder / "patch").write_text(done.stdout)
        harness.run("patch", "-d", self.etc, "-p1", "-i", self.box.folder / "patch")
        assert self.run(node, "conf", "--diff", *options).stdout == ""
        return " ".join(done.stderr.split())

    def all_findings(self):
        return json.loads(self.run("a", "check", "--json", check=False).stdout)["findings"]

    def findings(self):
        return {one["id"]: one for one in self.all_findings()}
