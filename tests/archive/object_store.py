"""SeaweedFS on loopback, and the packaged commands that ship to it."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess

import yaml
from queen_testing import DEADLINE_S, SOURCE, Connection, eventually, free_port
from queen_testing.processes import TOOLS, Program

PATH = f"{TOOLS}/object-storage/bin:{os.environ['PATH']}"
IS_INSTALLED = all(shutil.which(program, path=PATH) for program in ("rclone", "weed"))
PACKAGING = SOURCE / "config/packaging"
REMOTE = "store:queen-archive"


def service_script():
    unit = (PACKAGING / "queen-archive.service").read_text()
    return re.search(r"ExecStart=.*?'(.*?)'", unit, re.S)[1].replace("$$", "$").replace("%%", "%")


def sidecar_script():
    patch = yaml.safe_load((PACKAGING / "kubernetes/archive.yaml").read_text())
    return patch["spec"]["template"]["spec"]["initContainers"][0]["command"][-1].replace("$$", "$")


class Shipper(Program):
    def close(self):
        if self.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)
        self.wait()


class ObjectStore:
    def __init__(self, processes):
        self.processes, directory = processes, processes.data_folder / "weed"
        directory.mkdir()
        keys = {"accessKey": "test", "secretKey": "test"}
        identity = {"name": "test", "credentials": [keys], "actions": ["Admin", "Read", "Write"]}
        (directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
        ports = {
            f"{server}.port{kind}": free_port(processes)
            for server in ("master", "volume", "filer", "s3")
            for kind in ("", ".grpc")
        }
        flags = "-s3 -s3.config=s3.json -s3.port.iceberg=0 -ip=127.0.0.1 -ip.bind=127.0.0.1 -dir=."
        flags += " -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=64"
        flags += " -volume.max=32 -filer.localSocket=filer.sock -s3.localSocket=s3.sock"
        remote = {"TYPE": "s3", "PROVIDER": "SeaweedFS", "ENV_AUTH": "false"}
        remote |= {"ACCESS_KEY_ID": "test", "SECRET_ACCESS_KEY": "test"}
        remote["ENDPOINT"] = f"http://127.0.0.1:{ports['s3.port']}"
        self.environment = processes.environment(
            {"PATH": PATH, "RCLONE_CONFIG": "/dev/null", "ARCHIVE_REMOTE": REMOTE}
            | {f"RCLONE_CONFIG_STORE_{name}": value for name, value in remote.items()}
        )
        server = Program(
            ["weed", "server", *flags.split(), *(f"-{name}={ports[name]}" for name in ports)],
            processes.folder / "weed.log",
            cwd=directory,
            env=self.environment,
            stderr=subprocess.STDOUT,
        )
        processes.callback(server.close)

        def listens():
            assert server.poll() is None, server.output.read_text()[-4000:]
            return Connection(ports["s3.port"]).attempt("/status")[0]

        eventually(listens, "the object store listens")
        self.rclone("mkdir", REMOTE)

    def rclone(self, *arguments):
        subprocess.run(["rclone", *arguments], env=self.environment, timeout=DEADLINE_S, check=True)

    def ship(self, script, directory):
        command = ["sh", "-c", script.replace("/var/lib/queen/archive", str(directory))]
        log = self.processes.folder / "rclone.log"
        shipper = Shipper(command, log, env=self.environment, process_group=0)
        self.processes.callback(shipper.close)
        return shipper
