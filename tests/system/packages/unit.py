"""A unit of systemd as packages install it, run as systemd would where there is none: with its
own command lines, user, directories and environment."""

import shlex

from packages.machine import Daemon, Machine

READ_IF_THERE = '[ ! -e "$0" ] || cat "$0"'
# systemd falls back to SetCredential only for a missing file, not for an empty one.
READ_OR_DEFAULT = 'if [ -e "$0" ]; then cat "$0"; else printf %s "$1"; fi'


class Unit:
    def __init__(self, machine: Machine, name: str) -> None:
        self._machine = machine
        self._credentials = f"/run/credentials/{name}.service"
        text = machine.run("cat", f"/lib/systemd/system/{name}.service")
        for sign, place in {"%S": "/var/lib", "%d": self._credentials, "%%": "%"}.items():
            text = text.replace(sign, place)
        self._lines = [line.partition("=") for line in text.splitlines() if line[:1] not in "#["]

    def all(self, setting: str) -> list[str]:
        return [value for name, _, value in self._lines if name == setting]

    def _command(self, line: str, settings: dict[str, str]) -> list[str]:
        user = self.all("User")[0]
        variables = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
        for words in self.all("Environment"):
            variables |= dict(word.split("=", 1) for word in shlex.split(words))
        for path in self.all("EnvironmentFile"):
            text = self._machine.run("bash", "-c", READ_IF_THERE, path.lstrip("-"))
            variables |= dict(line.split("=", 1) for line in text.splitlines() if "=" in line)
        variables |= settings
        return [
            "setpriv", "--reuid", user, "--regid", user, "--clear-groups", "env", "-i",
            *(f"{name}={value}" for name, value in variables.items()),
            *(word.replace("$$", "$") for word in shlex.split(line.lstrip("-"))),
        ]

    def _load_credentials(self) -> None:
        user = self.all("User")[0]
        defaults = dict(one.split(":", 1) for one in self.all("SetCredential"))
        self._machine.run("mkdir", "-p", self._credentials)
        for name, path in (one.split(":", 1) for one in self.all("LoadCredential")):
            secret = self._machine.run("bash", "-c", READ_OR_DEFAULT, path, defaults[name])
            mine = f"{self._credentials}/{name}"
            self._machine.run("install", "-o", user, "-m", "400", "/dev/stdin", f"{mine}.new",
                              input=secret)
            self._machine.run("mv", f"{mine}.new", mine)  # another server may be reading it

    def start(self, **settings: str) -> Daemon:
        """`settings` win over those of /etc/default."""
        self._load_credentials()
        user = self.all("User")[0]
        for name in " ".join(self.all("StateDirectory")).split():
            self._machine.run("install", "-d", "-o", user, "-g", user, "-m", "750",
                              f"/var/lib/{name}")
        return self._machine.start(*self._command(self.all("ExecStart")[0], settings))

    def started(self, daemon: Daemon) -> None:
        """To be called when it serves: what the unit does then."""
        for line in self.all("ExecStartPost"):
            self._machine.run(*self._command(line, {"MAINPID": daemon.pid}))
