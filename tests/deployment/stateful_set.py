"""A stand-in for kubectl, the StatefulSet controller and the kubelet. It knows the commands of
docs/kubernetes.md and of restart-pods, and runs the pods as containers."""

import base64
import json
import os
import select
import shutil
import socket
import subprocess
import time

from containerfile import SOURCE
from deployment import http, kubernetes_objects
from queen_testing import eventually

KUBECTL = """#!/usr/bin/python3 -IS
import json, os, socket, sys
with socket.socket(socket.AF_UNIX) as server:
    server.connect(os.environ["CLUSTER_SOCKET"])
    stdin = sys.stdin.read() if "--patch-file=/dev/stdin" in sys.argv else ""
    server.sendall(json.dumps([sys.argv[1:], stdin]).encode() + b"\\n")
    sys.stdout.write(server.makefile().read())
"""


class Cluster:
    def __init__(self, host):
        self.host, self.spec = host, kubernetes_objects()[-1]["spec"]
        self.pod_spec = self.spec["template"]["spec"]
        [self.container], [self.secret_volume] = (self.pod_spec[part]
                                                  for part in ("containers", "volumes"))
        self.group = self.pod_spec["securityContext"]["fsGroup"]
        self.secret = host.directory / "secret"
        self.secret.mkdir()
        self.environment = {each["name"]: each["value"] for each in self.container["env"]}
        self.pods = {f"queen-{ordinal}": self.define_pod(f"queen-{ordinal}")
                     for ordinal in range(self.spec["replicas"])}
        self.doomed_claims = set()  # deleted while a pod uses them
        self.deleted_pods = []
        self.backup_name = None  # what the operator writes into restore.yaml
        self.job_succeeded = False
        (host.directory / "kubectl").write_text(KUBECTL)
        (host.directory / "kubectl").chmod(0o755)

    def shell(self, commands):
        """Runs commands in the checkout and serves their kubectl calls. Returns the status."""
        address = "/run/cluster"  # /run is private to the test's namespace
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(address)
            listener.listen()
            process = subprocess.Popen(
                ["bash", "-euo", "pipefail", "-c", commands], cwd=SOURCE,
                env={"PATH": f"{self.host.directory}:/usr/bin:/bin", "WAIT_S": "90",
                     "CLUSTER_SOCKET": address})
            deadline = time.monotonic() + 600
            try:
                while process.poll() is None:
                    assert time.monotonic() < deadline
                    if select.select([listener], [], [], 0.05)[0]:
                        with listener.accept()[0] as client:
                            words, stdin = json.loads(client.makefile().readline())
                            client.sendall((self.kubectl(words, stdin) or "").encode())
            finally:
                process.kill()
                os.unlink(address)
            return process.returncode

    def kubectl(self, words, stdin):
        match words:
            case ["create", "secret", "generic", "queen", *literals]:
                self.write_secret(dict(word.removeprefix("--from-literal=").split("=", 1)
                                       for word in literals))
            case ["patch", "secret", "queen", "--type=merge", "--patch-file=/dev/stdin"]:
                self.write_secret(json.loads(stdin)["stringData"])
            case ["get", "secret", "queen", "--output", path]:
                key = path.removeprefix("jsonpath={.data.").removesuffix("}")
                return base64.b64encode((self.secret / key).read_bytes()).decode()
            case ["get", "statefulset", "queen", "--output", "jsonpath={.spec.replicas}"]:
                return str(len(self.pods))
            case ["get", "pod", name, "--ignore-not-found", "--output", _]:
                return str(self.passes(name, "readinessProbe"))
            case (["apply", "-f", "config/packaging/kubernetes/queen.yaml"]
                  | ["scale", "statefulset/queen", "--replicas=3"]):
                for name, pod in self.pods.items():
                    if not pod.process:
                        self.start(name)
            case ["scale", "statefulset/queen", "--replicas=0"]:
                for name in self.pods:
                    self.stop(name)
            case ["wait", "pod", "--selector=app.kubernetes.io/name=queen", "--for=delete", _]:
                assert not any(pod.process for pod in self.pods.values())
            case ["wait", "statefulset/queen", "--for=jsonpath={.status.readyReplicas}=3", _]:
                for name in self.pods:
                    self.await_ready(name)
            case ["delete", "pod", name, *_]:
                self.deleted_pods.append(name)
                self.stop(name)
                self.start(name)
            case ["delete", "pvc", claim, "--wait=false"]:
                self.doomed_claims.add(claim)
            case ["delete", "pvc", *claims]:
                for claim in claims:
                    assert not self.pods[claim.removeprefix("data-")].process, "it would block"
                    shutil.rmtree(self.host.directory / claim)
            case ["apply", "-f", "config/packaging/kubernetes/restore.yaml"]:
                self.job_succeeded = self.run_job(kubernetes_objects("restore.yaml")[-1])
            case ["wait", "job/queen-restore", "--for=condition=Complete", _]:
                assert self.job_succeeded
            case ["delete", "job", "queen-restore"]:
                self.job_succeeded = False
            case ["exec", name, "--", *command]:
                assert self.pods[name].succeeds(command)
            case _:
                raise AssertionError(f"unknown command: kubectl {words}")

    def write_secret(self, values):
        for key, value in values.items():
            (self.secret / key).write_text(value)
            os.chown(self.secret / key, 0, self.group)
            (self.secret / key).chmod(self.secret_volume["secret"]["defaultMode"])

    def volume(self, claim):
        path = self.host.directory / claim
        return path if path.exists() else self.host.volume(claim, self.group)

    def define_pod(self, name):
        return self.host.container(name, f"{name}.{self.spec['serviceName']}",
                                   self.pod_spec["securityContext"]["runAsUser"], {}, {})

    def start(self, name):
        volumes = {claim["metadata"]["name"]: self.volume(f"{claim['metadata']['name']}-{name}")
                   for claim in self.spec["volumeClaimTemplates"]}
        volumes[self.secret_volume["name"]] = self.secret
        pod = self.pods[name]
        pod.mounts |= {each["mountPath"]: volumes[each["name"]]
                       for each in self.container["volumeMounts"]}
        pod.environment |= self.environment
        pod.start(self.container["command"])

    def stop(self, name):
        pod = self.pods[name]
        if pod.process.poll() is None:
            assert pod.stop() == 0
        pod.process = None
        if f"data-{name}" in self.doomed_claims:
            self.doomed_claims.remove(f"data-{name}")
            shutil.rmtree(self.host.directory / f"data-{name}")

    def run_job(self, job):
        spec = job["spec"]["template"]["spec"]
        [container] = spec["containers"]
        volumes = {each["name"]: self.volume(each["persistentVolumeClaim"]["claimName"])
                   for each in spec["volumes"]}
        pod = self.host.container(
            "restore", "restore", spec["securityContext"]["runAsUser"], {},
            {each["mountPath"]: volumes[each["name"]] for each in container["volumeMounts"]})
        return pod.succeeds([word.replace("BACKUP", self.backup_name)
                             for word in container["command"]])

    def passes(self, name, probe):
        request = self.container[probe]["httpGet"]
        [port] = (each["containerPort"] for each in self.container["ports"]
                  if each["name"] == request["port"])
        return http(f"http://{self.pods[name].address}:{port}{request['path']}")[0] == 200

    def await_ready(self, name):
        eventually(lambda: self.passes(name, "readinessProbe"), f"{name} is ready")
