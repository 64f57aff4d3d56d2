"""The service, the node at sign-in, and the packages. The tests install Fleet here, and remove it with its data."""

import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from support import HAS_WINE, PREFIX, WINE, Case, Node, free_address, native, run, shell, until, windows, workflow

SOURCE = Path(__file__).parents[3]
PROGRAMS = ["fleetd.exe", "fleetctl.exe", "fleet-tools.exe"]
SERVICE_KEY = r"HKLM\SYSTEM\CurrentControlSet\Services\Fleet"
SIGN_IN_KEY = r"HKCU\Software\Microsoft\Windows\CurrentVersion\Run"
# The exit codes of `msiexec` for a failed action, of which Linux keeps the last byte. The second one is that of Wine.
INSTALLATION_FAILED = (1603 % 256, 1627 % 256)


def system(*command):
    return run([*WINE, *command])


def folder_in(variable):
    """The folder `Fleet` in the one that a variable of Windows names."""
    if not HAS_WINE:
        return Path(os.environ[variable], "Fleet")
    path = system("cmd", "/c", f"echo %{variable}%").stdout.strip()
    return Path(PREFIX, "drive_c", path.removeprefix("C:\\").replace("\\", "/"), "Fleet")


class Installation(Case):
    """A fleet of one node, which the installed node `desk` joins."""

    @classmethod
    def setUpClass(cls):
        cls.home, cls.programs, cls.profile = map(folder_in, ["ProgramData", "ProgramFiles", "LOCALAPPDATA"])

    def setUp(self):
        super().setUp()
        folders = [self.home, self.programs, self.profile]
        self.assertEqual(
            [folder for folder in folders if folder.exists()], [], "the test would delete this installation"
        )
        self.addCleanup(self.remove_everything, folders)

        self.first = Node(self, "first", "start")
        until("the first node is ready", lambda: self.control("status").returncode == 0)
        self.token = self.new_token()
        self.http = free_address()
        self.addresses = ["--listen", free_address(), "--http", self.http]

    def remove_everything(self, folders):
        for flags in [[], ["--at-sign-in"]]:
            self.succeed(self.fleetd("uninstall", *flags))
        for log in [folder / "last-failure.log" for folder in folders]:
            if log.exists():
                print(log, log.read_text(encoding="utf-8"))
        for folder in filter(Path.exists, folders):
            shutil.rmtree(folder)

    def fleetd(self, *arguments, **options):
        return run([*windows("fleetd"), *arguments], **options)

    def install(self, *flags, token=None):
        joining = ["--seed", self.first.address, "--name", "desk", *self.addresses]
        return self.fleetd("install", *joining, *flags, env={**os.environ, "FLEET_TOKEN": token or self.token})

    def succeed(self, ended):
        self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)
        return ended.stdout

    def control(self, *arguments):
        access = ["--endpoint", self.first.address, "--credential", native(self.first.data / "admin.json")]
        return run([*windows("fleetctl"), *access, *arguments, "-o", "json"])

    def new_token(self):
        return self.json_of(self.control("token", "create"))["token"]

    def add_node(self, name):
        """Returns its token, which is used up."""
        token = self.new_token()
        Node(self, name, "join", "--seed", self.first.address, "--token", token)
        until(f"{name} has joined", lambda: name in self.members())
        return token

    def members(self):
        return {node["name"]: node for node in self.json_of(self.control("node", "list"))["nodes"]}

    def is_ready(self):
        config = native(self.save({}, "empty.json"))
        return self.fleetd("ready", "--http", self.http, "--config", config).returncode == 0

    def service(self):
        """The answer of Windows about the service; empty if there is none."""
        answer = system("sc", "query", "Fleet")
        return answer.stdout if answer.returncode == 0 else ""

    def allow_shell(self, folder):
        file = folder / "config/fleetd.yaml"
        settings = file.read_text(encoding="utf-8").replace("shell: false", "shell: true")
        file.write_text(settings.replace("robot:", "robot:\n  sandbox: off"), encoding="utf-8")

    def assert_runs_a_job(self):
        file = self.save(workflow(shell("cmd", "echo %FLEET_NODE%"), tags=["office"]))
        self.assertEqual(self.json_of(self.control("submit", native(file), "--wait")), "desk\n")

    def assert_token_is_nowhere(self, *folders):
        files = [file for folder in folders for file in folder.rglob("*") if file.is_file() and file.suffix != ".exe"]
        self.assertIn("application.log", [file.name for file in files])
        # Windows does not let others read a locked file.
        files = [
            file
            for file in files
            if HAS_WINE or file.suffix in (".log", ".json", ".yaml", ".new") or file.name == "token"
        ]
        self.assertEqual([file for file in files if self.token.encode() in file.read_bytes()], [])


class Service(Installation):
    def test_service_joins_restarts_stops_and_is_removed(self):
        self.assertIn("has joined the fleet", self.succeed(self.install("--tag", "office")))
        entry = self.succeed(system("reg", "query", SERVICE_KEY))
        self.assertIn(r"NT SERVICE\Fleet", entry)
        self.assertRegex(entry, r"Start\s+REG_DWORD\s+0x2")
        self.assertNotIn(self.token, entry)
        self.assert_token_is_nowhere(self.home, self.programs)

        self.allow_shell(self.programs)
        self.json_of(self.control("node", "restart", "desk"))
        self.assert_runs_a_job()

        self.json_of(self.control("node", "stop", "desk"))
        until("the service has stopped", lambda: "STOPPED" in self.service())
        self.assertIn("already in a fleet", self.succeed(self.fleetd("install")))
        self.assert_runs_a_job()
        self.assertEqual(sorted(self.members()), ["desk", "first"])
        self.assertFalse((self.home / "last-failure.log").exists())

        self.assertIn(r"ProgramData\Fleet\data", self.succeed(self.fleetd("uninstall")))
        self.assertFalse(self.is_ready())
        until("the service is gone", lambda: not self.service())
        self.assertTrue((self.home / "data/identity.json").exists())
        self.assertIn("Did not find", self.succeed(self.fleetd("uninstall")))

    def test_stop_request_lets_a_running_job_finish(self):
        robot = {"allow": {"shell": True}, "sandbox": "off"}
        config = self.save({"stop": {"grace-ms": 200_000}, "robot": robot}, "own.json")
        if not HAS_WINE:
            self.succeed(system("icacls", str(self.folder), "/grant", "*S-1-1-0:(OI)(CI)R"))
        self.succeed(self.install("--tag", "office", "--config", native(config)))
        waiting = {"call": "http", "with": {"method": "get", "endpoint": self.witness.url + "/hold"}}
        job = self.json_of(self.control("submit", native(self.save(workflow(waiting, tags=["office"])))))["jobId"]
        until("the job runs", lambda: self.witness.holders)

        self.succeed(system("sc", "stop", "Fleet"))
        until("the node drains", lambda: not self.is_ready())
        self.assertIn("STOP_PENDING", self.service())
        next(iter(self.witness.holders)).wfile.write(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")

        until("the service has stopped", lambda: "STOPPED" in self.service())
        self.assertEqual(self.json_of(self.control("job", "get", job))["state"], "completed")
        self.assertEqual(self.witness.paths, ["/hold"])

    def test_failed_start_is_explained_and_repeated(self):
        self.succeed(self.install())
        settings = self.programs / "config/fleetd.yaml"
        correct = settings.read_bytes()
        settings.write_text("robot: {slots: many}")
        self.assertIn("robot.slots", self.fleetd("install").stderr)
        self.assertTrue(self.is_ready(), "wrong settings do not stop the node")

        failure = self.home / "last-failure.log"
        failure.unlink()
        self.succeed(system("sc", "stop", "Fleet"))
        until("the service has stopped", lambda: "STOPPED" in self.service())
        self.succeed(system("sc", "start", "Fleet"))
        until("the failure is written", failure.exists)
        settings.write_bytes(correct)
        until("the node is ready again", self.is_ready)
        self.assertIn("robot.slots", failure.read_text(encoding="utf-8"))

    def test_refused_token_installs_nothing(self):
        refused = self.install("--allow-tool", "files", token=self.add_node("other"))
        self.assertNotEqual(refused.returncode, 0, refused.stdout)
        self.assertRegex(refused.stderr, "did not start(.|\n)*token")
        until("the service is gone", lambda: not self.service())
        self.assertFalse((self.programs / "config/token").exists())

        self.assertIn("no seed", self.fleetd("install", "--token", self.token).stderr)
        self.assertIn("no token", self.fleetd("install", "--seed", self.first.address).stderr)
        self.assertIn("teapot", self.install("--allow-tool", "teapot").stderr)
        self.succeed(self.install("--allow-tool", "xml"))
        self.assertIn('tools: ["xml"]', (self.programs / "config/fleetd.yaml").read_text(encoding="utf-8"))

    def test_folder_of_another_user_is_refused(self):
        self.home.mkdir()
        if HAS_WINE:
            os.chown(self.home, 12345, 12345)
        else:
            self.succeed(system("icacls", str(self.home), "/setowner", "*S-1-5-32-545"))
        self.assertIn("belongs to the account", self.install().stderr)
        self.assertEqual((list(self.home.iterdir()), self.service()), ([], ""))

    def test_administrator_leaves_the_service_its_data(self):
        """Wine runs a service as its only user, so only Windows could lock this one out."""
        self.succeed(self.fleetd("install", "--account", r"NT AUTHORITY\LOCAL SERVICE", *self.addresses))
        issued = self.json_of(self.fleetd("issue-credential", "--data-dir", native(self.home / "data"), "--json"))

        access = ["--endpoint", self.addresses[1], "--credential", issued["file"]]
        self.succeed(run([*windows("fleetctl"), *access, "status"]))
        if not HAS_WINE:
            self.assertIn("LOCAL SERVICE", self.succeed(system("icacls", str(self.home / "data"))))

    def test_service_without_seeds_founds_a_fleet(self):
        self.assertIn("founded a fleet", self.succeed(self.fleetd("install", *self.addresses)))
        access = ["--endpoint", self.addresses[1], "--credential", native(self.home / "data/admin.json")]
        self.succeed(run([*windows("fleetctl"), *access, "status"]))
        self.assertIn("another node already listens", self.fleetd("install", "--at-sign-in", *self.addresses).stderr)

        self.assertIn("already belongs to fleet", self.install().stderr)
        self.assertIn("has restarted and is ready", self.succeed(self.fleetd("install")))


class SignIn(Installation):
    def test_entry_starts_a_node_without_a_vote(self):
        self.add_node("second")
        self.succeed(self.install("--at-sign-in", "--tag", "office", "--allow-tool", "desktop"))
        self.assertIn('tools: ["desktop"]', (self.profile / "config/fleetd.yaml").read_text(encoding="utf-8"))
        self.assert_token_is_nowhere(self.profile)
        self.assertEqual((self.service(), self.home.exists()), ("", False))

        # Without its tag, `desk` would have got the third vote before this node.
        self.add_node("third")

        def voters():
            return sorted(name for name, node in self.members().items() if node["voter"])

        until("three nodes vote", lambda: len(voters()) == 3)
        self.assertEqual(voters(), ["first", "second", "third"])
        self.assert_has_no_key()

        self.allow_shell(self.profile)
        self.json_of(self.control("node", "stop", "desk"))
        until("the node has stopped", lambda: not self.is_ready())
        until("the entry has started the node", lambda: self.sign_in() and self.is_ready())
        self.assert_runs_a_job()

        self.succeed(self.fleetd("install", "--at-sign-in", "--vote"))
        until("the tag is gone", lambda: "no-vote" not in self.members()["desk"]["tags"])

        self.succeed(self.fleetd("uninstall", "--at-sign-in"))
        self.assertFalse(self.is_ready())
        self.assertNotEqual(system("reg", "query", SIGN_IN_KEY, "/v", "Fleet").returncode, 0)
        self.assertTrue((self.profile / "data/identity.json").exists())

    def test_second_node_of_a_site_gets_no_key(self):
        self.succeed(self.install("--at-sign-in"))
        self.add_node("other")
        self.assert_has_no_key()

    def assert_has_no_key(self):
        desk = json.loads((self.profile / "data/identity.json").read_text())["nodeId"]
        self.assertFalse(
            f"sealed for a voter node={desk}" in self.first.log.read_text(encoding="utf-8"), "it got the key"
        )

    def sign_in(self):
        """Runs the command of the entry, which must end by itself."""
        entry = self.succeed(system("reg", "query", SIGN_IN_KEY, "/v", "Fleet")).split("REG_SZ")[1]
        _, program, arguments = entry.split('"')
        return system(program, *arguments.split()).returncode == 0


class Packages(Installation):
    @classmethod
    def setUpClass(cls):
        if not HAS_WINE:
            raise unittest.SkipTest("the packages are built on Linux")
        super().setUpClass()
        cls.built = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        for program in PROGRAMS:
            original = Path(os.environ["FLEET_WINDOWS_PROGRAMS"], program)
            subprocess.run(["x86_64-w64-mingw32-strip", "-o", cls.built / program, original], check=True)
        cls.zip, cls.msi = cls.package(SOURCE, cls.built, "zip", "msi")

        # The same node as a later release. Compression takes long, so the other programs are only marks.
        later = cls.built / "later"
        for name in ["deploy", "config"]:
            shutil.copytree(SOURCE / name, later / name)
        for name in ["LICENSE", *PROGRAMS[1:]]:
            (later / name).write_text("later")
        (later / "fleetd.exe").symlink_to(cls.built / "fleetd.exe")
        (later / "Cargo.toml").write_text('version = "99.0.0"\n')
        [cls.later_msi] = cls.package(later, later, "msi")

    @classmethod
    def package(cls, source, programs, *formats):
        command = [source / "deploy/package", "--programs", programs, "--out", cls.built, *formats]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()

    def msiexec(self, verb, package, **properties):
        """Its quotes stand around a value, not around the whole argument."""
        values = " ".join(f'{name}="{value}"' for name, value in properties.items())
        file = self.built / "msiexec-call.cmd"
        file.write_text(f'@msiexec {verb} "{native(package)}" /qn {values}\r\nexit /b %errorlevel%\r\n')
        return system("cmd", "/c", native(file))

    def install_msi(self, token):
        flags = " ".join(self.addresses)
        return self.msiexec(
            "/i", self.msi, SEED=self.first.address, TOKEN=token, NAME="desk", TAGS="office,b", FLAGS=flags
        )

    def test_other_programs_read_the_packages(self):
        subprocess.run(["unzip", "-q", self.zip, "-d", self.folder / "zip"], check=True)
        subprocess.run(["msiextract", "-C", self.folder / "msi", self.msi], check=True, stdout=subprocess.DEVNULL)
        for kind in ["zip", "msi"]:
            for program in PROGRAMS:
                [found] = (self.folder / kind).rglob(f"Fleet/{program}")
                self.assertTrue(found.read_bytes() == (self.built / program).read_bytes(), found)

        def table(name):
            return [line.split("\t") for line in self.succeed(run(["msiinfo", "export", self.msi, name])).splitlines()]

        properties = {row[0]: row[1].split(";") for row in table("Property")}
        self.assertIn("TOKEN", properties["MsiHiddenProperties"])
        self.assertIn("SEED", properties["SecureCustomProperties"])
        hides_target, includes_own_version = 8192, 512
        self.assertTrue(next(int(row[1]) for row in table("CustomAction") if row[0] == "InstallNode") & hides_target)
        [earlier] = [row for row in table("Upgrade") if row[-1] == "EARLIER"]
        self.assertEqual([earlier[0]], properties["UpgradeCode"])
        self.assertTrue(int(earlier[4]) & includes_own_version)

    def test_msi_installs_upgrades_and_removes(self):
        self.succeed(self.install_msi(self.token))
        self.assertTrue(self.is_ready())
        self.assert_token_is_nowhere(self.home, self.programs)
        identity = json.loads((self.home / "data/identity.json").read_text())
        self.succeed(self.msiexec("/i", self.msi))
        self.assertIn(self.msiexec("/i", self.msi, TAGS="new").returncode, INSTALLATION_FAILED, "it cannot set tags")
        self.assertTrue(self.is_ready(), "the node runs after repeated installations")
        self.allow_shell(self.programs)

        self.succeed(self.msiexec("/i", self.later_msi))
        self.assertEqual((self.programs / "fleetctl.exe").read_text(), "later")
        self.assert_runs_a_job()
        self.assertIn(self.msiexec("/i", self.msi).returncode, INSTALLATION_FAILED, "the earlier version is refused")

        self.succeed(self.msiexec("/x", self.later_msi))
        self.assertFalse(self.is_ready())
        until("the service is gone", lambda: not self.service())
        self.assertEqual([path.name for path in self.programs.iterdir()], ["config"])
        self.assertEqual(json.loads((self.home / "data/identity.json").read_text())["nodeId"], identity["nodeId"])

    def test_refused_token_fails_the_installation(self):
        self.assertIn(self.install_msi(self.add_node("other")).returncode, INSTALLATION_FAILED)
        until("the service is gone", lambda: not self.service())
        self.assertIn("token", (self.home / "last-failure.log").read_text(encoding="utf-8"))

    def test_programs_alone_get_no_service_by_an_upgrade(self):
        self.succeed(self.msiexec("/i", self.msi, SERVICE="no"))
        self.succeed(self.msiexec("/i", self.later_msi))
        self.assertEqual(((self.programs / "fleetd.exe").exists(), self.service()), (True, ""))

        self.succeed(system("reg", "add", SIGN_IN_KEY, "/v", "Fleet", "/d", "fleetd.exe supervise sign-in", "/f"))
        self.assertIn(self.msiexec("/x", self.later_msi).returncode, INSTALLATION_FAILED, "a robot needs the programs")
        self.assertTrue((self.programs / "fleet-tools.exe").exists())
        self.succeed(self.fleetd("uninstall", "--at-sign-in"))
        self.succeed(self.msiexec("/x", self.later_msi))
