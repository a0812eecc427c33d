"""Containers with their own host name, network and read-only root, made of Linux namespaces."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

from containerfile import stages
from deployment import QUEENCTL, QUEEND, http

IMAGE = stages()[-1]
SUBNET = "10.63.2"


def run(*command, **options):
    subprocess.run([str(word) for word in command], check=True, **options)


class Container:
    def __init__(self, host, hostname, user, environment, mounts):
        self.hostname, self.user, self.process = hostname, user, None
        self.address = host.attach(hostname)
        self.environment = IMAGE.environment | environment
        self.mounts = mounts | {"/etc/hosts": host.hosts_file, "/opt/bin": host.programs}

    def popen(self, command):
        mounts = [word for target, source in self.mounts.items()
                  for word in ("--perms", "0755", "--dir", Path(target).parent,
                               "--bind", source, target)]
        system = [word for path in ("/usr", "/bin", "/lib", "/lib64") if os.path.exists(path)
                  for word in ("--ro-bind", path, path)]
        return subprocess.Popen([
            "ip", "netns", "exec", self.hostname,
            "bwrap", "--unshare-uts", "--hostname", self.hostname, "--cap-add", "ALL", *system,
            "--proc", "/proc", "--dev", "/dev", *mounts, "--remount-ro", "/", "--chdir", "/",
            "setpriv", f"--reuid={self.user}", f"--regid={self.user}", "--clear-groups",
            "--inh-caps=-all", "--bounding-set=-all", "--no-new-privs",
            "env", "-i", "PATH=/opt/bin:/usr/bin:/bin",
            *(f"{name}={value}" for name, value in self.environment.items()), *command])

    def start(self, command):
        self.process = self.popen(command)

    def stop(self):
        """Sends SIGTERM to the container's command, and returns its exit status."""
        pid = self.process.pid
        os.kill(int(Path(f"/proc/{pid}/task/{pid}/children").read_text()), signal.SIGTERM)
        return self.process.wait(60)

    def succeeds(self, command):
        return self.popen(command).wait(60) == 0

    def http(self, path, body=None, headers=None):
        return http(f"http://{self.address}:6632{path}", body, headers)


class Host:
    """A bridge with a name service, volumes and the image's programs."""

    def __init__(self, directory):
        self.directory, self.names, self.containers = directory, [], []
        self.hosts_file, self.programs = directory / "hosts", directory / "bin"
        self.hosts_file.write_text("127.0.0.1 localhost\n")
        self.programs.mkdir()
        for program in (QUEEND, QUEENCTL):
            shutil.copy(program, self.programs)
        run("ip", "link", "add", "bridge0", "type", "bridge")
        run("ip", "address", "add", f"{SUBNET}.1/24", "dev", "bridge0")
        run("ip", "link", "set", "bridge0", "up")

    def attach(self, name):
        self.names.append(name)
        address, link = f"{SUBNET}.{len(self.names) + 1}", f"veth{len(self.names)}"
        run("ip", "netns", "add", name)
        run("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", link, "master", "bridge0", "up")
        run("ip", "-n", name, "address", "add", f"{address}/24", "dev", "eth0")
        for device in ("eth0", "lo"):
            run("ip", "-n", name, "link", "set", device, "up")
        return address

    def container(self, hostname, dns_name, user, environment, mounts):
        container = Container(self, hostname, user, environment, mounts)
        with self.hosts_file.open("a") as hosts:
            hosts.write(f"{container.address} {dns_name}\n")
        self.containers.append(container)
        return container

    def volume(self, name, group):
        """A new ext4 volume, made writable for a group as the kubelet does."""
        path = self.directory / name
        (path / "lost+found").mkdir(parents=True)
        os.chown(path, 0, group)
        path.chmod(0o2770)
        return path

    def close(self):
        statuses = [container.stop() for container in self.containers
                    if container.process and container.process.poll() is None]
        for number, name in enumerate(self.names, 1):
            run("ip", "link", "delete", f"veth{number}")
            run("ip", "netns", "delete", name)
        run("ip", "link", "delete", "bridge0")
        assert not any(statuses)
