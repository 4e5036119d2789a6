"""Podman with a store of its own, which needs neither a daemon nor a registry of images."""

import os
import re
import shutil
import ssl
import subprocess
from pathlib import Path

from downloads import conda_forge
from downloads.retries import tries
from tests.integration.network.lab.namespaces import NAMED, ROOT, run

DOCKERFILE = ROOT / "examples" / "Dockerfile"
KEYS = "/usr/share/keyrings/debian-archive-keyring.gpg"
STORAGE = """
[storage]
driver = "overlay"
graphroot = "{folder}/images"
runroot = "{folder}/run"
"""
# `crun` refuses cgroups in hybrid mode, and podman's own limits exceed those of a restricted root.
SETTINGS = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"

[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
tmp_dir = "{folder}/tmp"
lock_type = "file"

[network]
network_backend = "netavark"
network_config_dir = "{folder}/networks"
"""
CERTIFICATES = "/etc/pip-certificates.crt"
PIP_SETTINGS = f"[global]\ncert = {CERTIFICATES}\nretries = 8\ntimeout = 120\n"


class Podman:
    """Keeps all its images and containers in `folder`. Its methods block."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        (folder / "storage.conf").write_text(STORAGE.format(folder=folder))
        (folder / "containers.conf").write_text(SETTINGS.format(folder=folder))
        self._command = (
            "env", f"CONTAINERS_STORAGE_CONF={folder}/storage.conf",
            f"CONTAINERS_CONF={folder}/containers.conf", f"TMPDIR={folder}", "podman",
        )  # fmt: skip

    def command(self, namespace: str) -> tuple[str, ...]:
        """Return the command for a podman that takes a namespace for its host's network."""
        return ("nsenter", f"--net={NAMED / namespace}", *self._command)

    def run(self, *words: str | Path, stdin: str = "") -> str:
        """Run podman; return its output. Fails if podman fails."""
        return run(*self._command, *map(str, words), stdin=stdin)

    def build(self, image: str, dockerfile: Path, context: Path) -> None:
        """Build an image in Docker's format, which alone has health checks."""
        options = ("--format=docker", "--layers", "--pull-never", "--network=host")
        self.run("build", *options, "--tag", image, "--file", dockerfile, context)

    def build_example(self, image: str) -> None:
        """Build `examples/Dockerfile`, on a base from the mirrors of Debian and conda-forge."""
        for _ in tries():  # a download may break; finished steps are kept
            try:
                self._import_base()
                return self.build(image, DOCKERFILE, ROOT)
            except AssertionError as error:
                failure = error
        raise failure

    def _import_base(self) -> None:
        """Make the image that the Dockerfile begins with, unless it exists."""
        base = re.search(r"(?m)^FROM (\S+/python:([\d.]+)-slim-(\w+))", DOCKERFILE.read_text())
        sources = run("apt-get", "--print-uris", "update")
        mirror = re.search(r"(?m)^'(\S+/debian)/dists/", sources)
        assert base is not None, "the Dockerfile does not begin with Python on Debian"
        assert mirror is not None, "apt knows no mirror of Debian on this machine"
        if subprocess.call([*self._command, "image", "exists", base[1]]) == 0:
            return
        # A studio's proxy may have its own certificate, which only this machine trusts.
        (added := self.folder / "added" / "etc").mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ssl.get_default_verify_paths().cafile, added / Path(CERTIFICATES).name)
        (added / "pip.conf").write_text(PIP_SETTINGS)
        (added / "machine-id").write_text(os.urandom(16).hex())  # as some packages leave one
        conda_forge.install([f"python={base[2]}"], self.folder / "python")
        archive = self.folder / "base.tar"
        run(
            "env", f"TMPDIR={self.folder}", "mmdebstrap", "--variant=minbase", f"--keyring={KEYS}",
            '--aptopt=Acquire::Retries "5"', "--dpkgopt=force-unsafe-io",
            f"--customize-hook=sync-in {added} /etc",
            f"--customize-hook=copy-in {self.folder}/python /opt",
            '--customize-hook=ln -s /opt/python/bin/python3 "$1/usr/local/bin/python3"',
            base[3], str(archive), mirror[1],
        )  # fmt: skip
        path = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        variables = (f"--change=ENV {one}" for one in (path, f"SSL_CERT_FILE={CERTIFICATES}"))
        self.run("import", *variables, archive, base[1])
        archive.unlink()
