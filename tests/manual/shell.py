"""The shell in which a page runs: one bash, on what looks like a machine of its own."""

import os
import pathlib
import select
import shlex
import subprocess
import sys

SCENE = pathlib.Path(__file__).resolve().with_name("scene.sh")
COMMAND_SECONDS_MAX = 300
# Its own network gives a page the default ports. Its own process tree ends with the shell.
NAMESPACES = ["unshare", "--map-root-user", "--net", "--mount", "--uts", "--pid", "--kill-child", "--mount-proc"]
# Commands print the user, the host and the directory, so these are the same in each run.
HOME = "/srv"
USER = "ops"
HOST = "laptop"


def is_available() -> bool:
    return subprocess.run([*NAMESPACES, "true"], capture_output=True).returncode == 0


class Shell:
    def __init__(self, directory: pathlib.Path, programs: pathlib.Path) -> None:
        self.directory = directory
        self.commands = 0
        home = directory / "home"
        home.mkdir()
        environment = {
            "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}",
            "HOME": HOME,
            "USER": USER,
            "LANG": "C.UTF-8",
            "TZ": "UTC",
            "CHECKOUT": str(SCENE.parents[2]),
        }
        name_host = f"import socket; socket.sethostname({HOST!r})"
        start = (
            f"ip link set lo up && {shlex.join([sys.executable, '-c', name_host])} "
            f"&& mount --bind {shlex.quote(str(home))} {HOME} && cd {HOME} && exec bash --noprofile --norc"
        )
        self.bash = subprocess.Popen(
            [*NAMESPACES, "sh", "-c", start], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self.run(f". {shlex.quote(str(SCENE))}")

    def run(self, script: str) -> tuple[int, list[str]]:
        """The exit status of a script, and the lines of its two outputs."""
        assert self.bash.stdin and self.bash.stdout
        # A command in the background keeps its file, so each command gets another one.
        self.commands += 1
        output = self.directory / f"output-{self.commands}"
        self.bash.stdin.write(f"eval {shlex.quote(script)} </dev/null >{shlex.quote(str(output))} 2>&1; echo $?\n")
        self.bash.stdin.flush()
        ready, _, _ = select.select([self.bash.stdout], [], [], COMMAND_SECONDS_MAX)
        status = self.bash.stdout.readline() if ready else ""
        printed = output.read_text(errors="replace") if output.exists() else ""
        if not status:
            raise ChildProcessError(f"this has failed or has not ended:\n{script}\nIt printed:\n{printed}")
        return int(status), [line.rstrip() for line in printed.rstrip().splitlines()]

    def run_strictly(self, script: str) -> None:
        """Runs a script in which each command must succeed."""
        self.run(f"set -e\n{script}\nset +e")

    def close(self) -> None:
        self.bash.kill()
        self.bash.communicate()
