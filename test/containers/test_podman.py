"""Types the manual's steps for Docker and Compose into a real Podman, with the changes that the manual names for
Podman. podman.sh runs this file in private namespaces, with Docker Compose on the PATH."""

import json
import os
import re
import shutil
import subprocess
import time
from pathlib import Path
from typing import Any, Iterator

import pytest

if "CORACLE_PODMAN_FOLDER" not in os.environ:
    pytest.skip("these tests remove all containers and volumes; run `make test-containers`", allow_module_level=True)

SOURCE = Path(__file__).resolve().parents[2]
SOCKET = "unix:///run/podman-test.sock"  # this /run is private
DEADLINE_S = 240
PORTS = (8001, 8002, 8003)


def section(page: str, heading: str) -> str:
    return re.split(rf"^#+ {heading}\n", (SOURCE / "docs" / page).read_text(), flags=re.M)[1].split("\n#")[0]


def indented_blocks(page: str, heading: str) -> list[str]:
    return re.findall(r"(?:^    .*\n)+", section(page, heading), re.M)


def procedure(heading: str) -> list[str]:
    blocks = re.findall(r"```sh\n(.*?)```", section("reference/containers.md", heading), re.S)
    return [block for block in blocks if "docker compose" in block]


class Operator:
    """Has a home folder with a copy of the Compose file."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.folder = home / "packaging/containers"
        self.folder.mkdir(parents=True)
        shutil.copy(SOURCE / "packaging/containers/compose.yaml", self.folder)
        # Other variables could name another engine or project.
        self.variables = {name: os.environ[name] for name in ("PATH", "CONTAINERS_CONF", "CONTAINERS_STORAGE_CONF")}
        self.variables |= {"HOME": str(home), "DOCKER_HOST": SOCKET}

    def paste(self, lines: str, folder: Path | None = None) -> subprocess.CompletedProcess[str]:
        """As in a terminal, a line that fails does not stop the next."""
        lines = lines.replace("docker compose ", "docker-compose ").replace("docker ", "podman ")
        done = subprocess.run(["bash", "-c", lines], cwd=folder or self.folder, env=self.variables, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=DEADLINE_S, check=False)
        print(lines, done.stdout, done.stderr, sep="\n")
        return done

    def type(self, lines: str, folder: Path | None = None) -> str:
        """Every line must succeed."""
        done = self.paste(f"set -e\n{lines}", folder)
        assert done.returncode == 0, done
        return done.stdout

    def wait_for(self, command: str) -> str:
        deadline = time.monotonic() + DEADLINE_S
        while (done := self.paste(command)).returncode != 0:
            assert time.monotonic() < deadline, done
            time.sleep(0.5)
        return done.stdout

    def get(self, port: int, path: str) -> Any:
        return json.loads(self.wait_for(f"curl -fsS -m 10 http://127.0.0.1:{port}{path}"))

    def put_oar(self, price: float) -> None:
        body = json.dumps({"price": price})
        self.wait_for(f"curl -fsS -X PUT --json '{body}' http://127.0.0.1:8001/v1/collections/items/oar")

    def check_cluster(self) -> list[str]:
        """Waits for three voters, checks that each has the document, and returns their ids."""
        self.wait_for("docker compose exec a coracle status | grep '1 may fail'")
        assert [self.get(port, "/v1/collections/items/oar")["price"] for port in PORTS] == [12.5] * 3
        return [self.get(port, "/v1/cluster")["self"] for port in PORTS]

    def remove_everything(self) -> None:
        self.type("podman rm --all --force --time 0; podman volume rm --all --force; podman network prune --force")


@pytest.fixture
def operator(tmp_path: Path) -> Iterator[Operator]:
    operator = Operator(tmp_path)
    operator.remove_everything()
    with subprocess.Popen(["podman", "system", "service", "--time=0", SOCKET], env=operator.variables) as service:
        try:
            operator.wait_for("docker compose ls")
            yield operator
            operator.paste("docker compose logs --tail 30")  # pytest shows them after a failure
            operator.remove_everything()
        finally:
            service.kill()


def check_procedures(operator: Operator, project: str) -> None:
    """Follows docs/reference/containers.md from top to bottom, with the volume names of that project."""

    def steps(heading: str) -> list[str]:
        return [block.replace("coracle_data", f"{project}_data") for block in procedure(heading)]

    ids = operator.check_cluster()
    container = operator.type("docker compose ps --quiet c")
    (upgrade,) = steps("Upgrade or restart")
    operator.type(upgrade)
    assert operator.check_cluster() == ids and operator.type("docker compose ps --quiet c") != container

    (empty,) = steps("Empty a node")
    operator.type(empty)
    assert operator.check_cluster()[1] != ids[1]

    # A recovery that fails, here because its node still runs, must leave the other nodes' volumes.
    inspect, recover = steps("Recover")
    ids = operator.check_cluster()
    operator.type("docker compose rm --stop --force b c")
    assert operator.paste(recover).returncode != 0
    operator.type("docker compose up --detach")
    assert operator.check_cluster() == ids

    operator.type(f"docker compose rm --stop --force b c; docker volume rm {project}_data-b")
    operator.type(inspect)
    operator.type(recover)
    assert not set(operator.check_cluster()[1:]) & set(ids)

    back_up, restore = steps("Restore")
    operator.type(back_up)
    operator.put_oar(0)
    assert " restored" in operator.type(restore)
    operator.check_cluster()
    assert operator.paste("echo nonsense | docker compose exec -T a coracle restore --check -").returncode == 1

    operator.type("docker compose down --volumes")
    (replace,) = steps("All volumes are lost")
    assert " restored" in operator.type(replace)
    operator.check_cluster()


def test_a_new_installation(operator: Operator) -> None:
    """Goal: one container becomes three, with its document, and every procedure works."""
    build_and_run, store = indented_blocks("install.md", "Docker")
    operator.type(build_and_run.splitlines()[1])  # podman.sh has built the image
    operator.wait_for("podman healthcheck run coracle1")
    assert "oar" in operator.type(store)
    operator.type("".join(indented_blocks("install.md", "Three containers")), operator.home)
    check_procedures(operator, "coracle")


def test_the_volumes_of_podman_compose_stay_in_use(operator: Operator) -> None:
    """Goal: a cluster of podman-compose 1.0.3 continues under Docker Compose, and every procedure works."""
    _, start, _ = indented_blocks("install.md", "Three containers")
    operator.type(start.replace("docker compose ", "podman-compose "), operator.home)
    operator.put_oar(12.5)
    ids = [operator.get(port, "/v1/cluster")["self"] for port in PORTS]
    (move,) = indented_blocks("reference/containers.md", "Leave podman-compose")
    operator.type(move)
    assert operator.check_cluster() == ids
    check_procedures(operator, "containers")
