"""Projects that the real uv makes and locks, with libraries from an index in the test's folder."""

import hashlib
import json
import os
import subprocess
import sys
import threading
import zipfile
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from importlib.metadata import distributions
from pathlib import Path

from robot import PROJECT, SDK, ProcessTest

UV = Path(os.environ["FLEET_PROJECTS_PYTHON_DIR"], "bin/uv")
MAIN = "src/shop/workflows/order.py"
ORDER = """
import subprocess, sys
from importlib.metadata import version
from fleet_workflows import workflow
from ..pricing import RATE

@workflow("t/w")
def order(job):
    commands = [["tax"], [sys.executable, "-c", "import shop.workflows.order as order; print(order.RATE)"]]
    return [RATE, version("shop"), *(int(subprocess.check_output(command)) for command in commands)]
"""
GENERIC = """
from dataclasses import dataclass
from typing import Generic, TypeVar
from fleet_workflows import workflow
T = TypeVar("T")

@dataclass
class Box(Generic[T]):
    item: T

@workflow("t/w")
def w(job, box: Box[tuple]):
    return type(box.item).__name__
"""
INPUTS = """
[project]
name = 'shop'
version = '1'
requires-python = '>=3.11'
dependencies = ["tax == v20.0-RC.1", "console; platform_system == 'Windows'", "rates; python_version < '3.13'",
    "mail", "fees>=1"]
optional-dependencies.Fast_Path = ['rates']
[dependency-groups]
lint = ['linter']
dev = [{include-group = 'lint'}]
[tool.uv]
constraint-dependencies = ['colors<5']
override-dependencies = ['console==1']
exclude-dependencies = ['unused']
prerelease = 'allow'
environments = ["os_name == 'posix'", "os_name == 'nt'"]
dependency-metadata = [{name = 'rates', version = '1', requires-dist = ["colors >= 1.0; python_version > '3.11'"]}]
workspace.members = ['apps/mail']
sources = {mail.workspace = true, fees.path = '../one'}
"""


class QuietFiles(SimpleHTTPRequestHandler):
    def log_message(self, *arguments):
        pass


class Projects(ProcessTest):
    def setUp(self):
        super().setUp()
        self.index = (self.folder / "index").as_uri()
        self.write(".pip/pip.conf", f"[install]\nindex-url = {self.index}\n")
        self.publish("tax", 19, "rates; extra == 'eu'", "console; sys_platform == 'win32'")
        self.publish("console", 1, "colors; python_version < '3.13'", "tax")
        for name in ("rates", "colors", "linter"):
            self.publish(name, 1)

        self.write("shop/README.md", "")
        self.uv("init", "--package", "--vcs", "none")
        self.uv("add", "--no-sync", "tax[eu]>=19.0")
        self.write(f"shop/{MAIN}", ORDER)
        self.write("shop/src/shop/pricing.py", "import rates\nfrom tax import RATE")

    def write(self, name, text, mode="w"):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        with open(self.folder / name, mode) as file:
            file.write(text)

    def publish(self, name, version, *needs):
        path = self.folder / f"{name}-{version}-py3-none-any.whl"
        info = f"{name}-{version}.dist-info"
        metadata = f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\nProvides-Extra: eu\n"
        with zipfile.ZipFile(path, "w") as wheel:
            wheel.writestr(f"{name}.py", f"RATE = {version}\ndef main(): print(RATE)")
            wheel.writestr(f"{info}/METADATA", metadata + "".join(f"Requires-Dist: {need}\n" for need in needs))
            wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
            wheel.writestr(f"{info}/entry_points.txt", f"[console_scripts]\n{name} = {name}:main\n")
            wheel.writestr(f"{info}/RECORD", "")
        self.add_to_index(name, path)

    def add_to_index(self, name, path):
        link = f"{path.as_uri()}#sha256={hashlib.sha256(path.read_bytes()).hexdigest()}"
        self.write(f"index/{name}/index.html", f'<a href="{link}">{path.name}</a>', "a")

    def uv(self, *arguments, check=True, network="--offline"):
        environment = {"HOME": str(self.folder), "UV_DEFAULT_INDEX": self.index, "UV_PYTHON": sys.executable}
        environment["PATH"] = os.environ["PATH"]
        command = [UV, network, "--quiet", *arguments]
        return subprocess.run(command, cwd=self.folder / "shop", env=environment, check=check, capture_output=not check)

    def pack(self, main=MAIN):
        return self.process().ask("pack", sdk=SDK, path=f"shop/{main}")

    def pins(self, main=MAIN):
        packed = self.pack(main)
        self.assertNotIn("error", packed)
        lines = json.loads(packed["files"][".fleet-project.json"])["requirements"]
        return [line.partition("--hash")[0].strip() for line in lines]

    def loaded(self, packed):
        process = self.process()
        self.assertNotIn("error", packed)
        self.assertNotIn("error", process.load(packed["files"], packed["main"]))
        return process

    def end(self, packed, input=None):
        process = self.loaded(packed)
        process.start(input)
        return process.advance()["end"]

    def test_workflow_and_its_child_processes_get_the_locked_libraries(self):
        packed = self.pack()
        self.uv("add", "--no-sync", "--dev", "linter")
        self.assertEqual(self.pack(), packed)
        self.publish("tax", 20)
        self.assertEqual(self.end(packed), {"value": [19, "0.1.0", 19, 19]})
        self.assertEqual(sorted(file.stem for file in self.folder.glob(".cache/fleet-*/*/*.py")), ["rates", "tax"])

    def test_file_that_imports_a_library_gets_the_lock(self):
        self.write("shop/alone.py", "def later():\n    import tax")
        self.assertIn("tax==19", self.pins("alone.py"))

    def test_project_with_pydantic_runs_as_it_is(self):
        for library in distributions(path=[os.environ["FLEET_PROJECTS_PYTHON_DIR"]]):
            if library.name in ("uv", "numpy"):
                continue
            path = self.folder / f"{library.name.replace('-', '_')}-{library.version}-py3-none-any.whl"
            with zipfile.ZipFile(path, "w", strict_timestamps=False) as wheel:
                for file in library.files:
                    if file.suffix != ".pyc":
                        wheel.write(file.locate(), file)
            self.add_to_index(library.name.replace("_", "-"), path)

        self.uv("add", "--no-sync", "pydantic")
        self.write("shop/src/shop/models.py", "import pydantic\nclass Item(pydantic.BaseModel):\n    count: int = 2")
        imports = "from fleet_workflows import workflow\nfrom shop.models import Item\n"
        self.write(f"shop/{MAIN}", imports + "@workflow('t/w')\ndef order(job, item: Item) -> Item:\n    return item")
        self.assertEqual(self.end(self.pack(), {"item": {}}), {"value": {"count": 2}})

    def test_lock_and_its_exports_have_the_same_libraries(self):
        self.uv("add", "--no-sync", "--no-workspace", str(PROJECT))
        self.uv("export", "-o", "pylock.toml")
        self.uv("export", "-o", "pins.txt")
        locked = [line.replace("(", "").replace(")", "") for line in self.pins()]
        self.assertEqual(len(locked), 4)

        (self.folder / "shop/uv.lock").unlink()
        self.assertEqual(self.pins(), locked)
        self.write("shop/pyproject.toml", "[tool.fleet]\nlock = 'pins.txt'", "a")
        self.assertEqual(self.pins(), locked)
        self.assertNotIn("pins.txt", self.pack()["files"])

    def test_members_of_a_workspace_are_packed(self):
        self.uv("init", "--package", "--vcs", "none", "apps/mail")
        self.uv("add", "--no-sync", "--package", "mail", "shop")
        self.write("shop/apps/mail/src/mail/send.py", "import shop.pricing")
        self.write("shop/src/shop/rates.csv", "")
        files = self.pack("apps/mail/src/mail/send.py")["files"]
        self.assertLessEqual({"src/shop/pricing.py", "src/shop/rates.csv"}, files.keys())
        self.assertNotIn("apps/mail/src/mail/send.py", self.pack()["files"])
        self.assertEqual(self.pins("apps/mail/src/mail/send.py"), self.pins())

    def test_outdated_and_unreadable_locks_are_refused(self):
        project = (self.folder / "shop/pyproject.toml").read_text()
        for old, new in [("19.0", "20"), ("[eu]", ""), ('"tax[eu]>=19.0",', "")]:
            self.write("shop/pyproject.toml", project.replace(old, new))
            self.assertRegex(self.pack()["error"]["detail"], "dependency `tax.*; run `uv lock`")
        (self.folder / "shop/uv.lock").rename(self.folder / "shop/poetry.lock")
        self.assertIn("cannot read poetry.lock", self.pack()["error"]["detail"])

    def test_lock_is_outdated_exactly_if_uv_says_so(self):
        self.publish("tax", "20rc1")
        self.publish("tax", "20rc2")
        for name in ("mail", "other"):
            self.write(f"shop/apps/{name}/pyproject.toml", f"[project]\nname = '{name}'\nversion = '1'\n")
        self.write("shop/apps/mail/pyproject.toml", "dependencies = ['rates>=1']", "a")
        for folder in ("one", "two"):
            self.write(f"{folder}/pyproject.toml", "[project]\nname = 'fees'\nversion = '1'\ndependencies = ['rates']")
        self.write("shop/pyproject.toml", INPUTS)
        self.uv("lock")

        for file, old, new in [
            ("", "", ""),
            ("", "v20.0-RC.1", "20rc1"),
            ("", "platform_system == 'Windows'", "sys_platform == 'win32'"),
            ("", "v20.0-RC.1", "20rc2"),
            ("", "'Windows'", "'Linux'"),
            ("", "< '3.13'", "< '3.12'"),
            ("", "colors<5", "colors<4"),
            ("", "console==1", "console>=1"),
            ("", "'unused'", "'colors'"),
            ("", "../one", "../two"),
            ("", "['linter']", "['linter>=1']"),
            ("", "Fast_Path = ['rates']", "Fast_Path = ['colors']"),
            ("", ">=3.11", ">=3.11,<3.14"),
            ("", "'allow'", "'explicit'"),
            ("", "apps/mail", "apps/*"),
            ("apps/mail/", "rates>=1", "rates>=0"),
        ]:
            with self.subTest(new):
                path = self.folder / f"shop/{file}pyproject.toml"
                text = path.read_text()
                self.assertIn(old, text)
                path.write_text(text.replace(old, new))
                is_outdated = self.uv("lock", "--check", check=False).returncode != 0
                detail = self.pack().get("error", {}).get("detail", "")
                path.write_text(text)
                self.assertRegex(detail, "^uv.lock was not made for .*; run `uv lock`" if is_outdated else "^$")

    def test_lock_is_outdated_after_a_change_of_an_address(self):
        server = self.enterContext(HTTPServer(("127.0.0.1", 0), partial(QuietFiles, directory=self.folder)))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        self.publish("rates", 2)
        repository = self.folder / "fees"
        self.write("fees/pyproject.toml", "[project]\nname = 'fees'\nversion = '1'\n")
        identity = ["-c", "user.name=a", "-c", "user.email=a@example.com"]
        for command in (["init", "-q"], ["add", "."], [*identity, "commit", "-qma"], ["tag", "v1"]):
            subprocess.run(["git", *command], cwd=repository, check=True)

        wheel = f"http://127.0.0.1:{server.server_port}/rates-1-py3-none-any.whl"
        git = repository.as_uri()
        sources = f"[tool.uv.sources]\nrates = {{url = '{wheel}'}}\nfees = {{git = '{git}', tag = 'v1'}}"
        for rest in (f"['rates>=1', 'fees']\n{sources}", f"['rates @ {wheel}', 'fees @ git+{git}@v1']"):
            project = f"[project]\nname = 'shop'\nversion = '1'\ndependencies = {rest}"
            self.write("shop/pyproject.toml", project)
            self.uv("lock", network="--no-offline")
            self.assertIn(f"rates @ {wheel}", self.pins())
            for old, new, name in [("rates-1", "rates-2", "rates"), ("v1", "v2", "fees")]:
                self.write("shop/pyproject.toml", project.replace(old, new))
                self.assertIn(f"not made for the dependency `{name}`", self.pack().get("error", {}).get("detail", ""))

    def test_script_uses_its_project_only_if_it_needs_it(self):
        for source in ("import json", "# /// script\n# ///\nimport tax"):
            self.write("shop/jobs/a.py", source)
            self.assertEqual(self.pack("jobs/a.py")["files"], {"a.py": source})
        for source in ("import shop", "# /// script\n# tool.fleet.lock = '../uv.lock'\n# ///"):
            self.write("shop/jobs/a.py", source)
            self.assertIn("tax==19", self.pins("jobs/a.py"))

    def test_file_that_loads_alone_is_packed_as_in_earlier_releases(self):
        source = GENERIC + "import subprocess, sibling"
        self.write("shop/src/shop/a.py", source)
        self.write("shop/src/shop/sibling.py", "")
        (self.folder / "shop/uv.lock").rename(self.folder / "shop/poetry.lock")
        for ending in ("", "[invalid"):
            self.write("shop/pyproject.toml", ending, "a")
            self.assertEqual(self.pack("src/shop/a.py")["files"], {"a.py": source, "sibling.py": ""})

    def test_only_projects_bind_type_variables_and_all_find_siblings(self):
        self.write("shop/src/shop/a.py", GENERIC + "import sibling")
        self.write("shop/src/shop/sibling.py", "")
        test = "import a, fleet_workflows.testing as t; print(t.run(a.w, {'box': {'item': []}}).output)"
        options = {"cwd": self.folder / "shop/src/shop", "env": {"PYTHONPATH": str(PROJECT)}, "text": True}
        for ending, name in [("", "list"), ("[tool.fleet]", "tuple")]:
            self.write("shop/pyproject.toml", ending, "a")
            self.assertEqual(self.end(self.pack("src/shop/a.py"), {"box": {"item": []}}), {"value": name})
            self.assertEqual(subprocess.check_output([sys.executable, "-Bc", test], **options).strip(), name)

    def test_script_prefers_the_commands_of_the_machine(self):
        self.publish("echo", 1)
        source = "# /// script\n# dependencies = ['echo']\n# ///\nimport subprocess, fleet_workflows\n"
        source += "fleet_workflows.workflow('t/w')(lambda job: subprocess.check_output(['echo', 'a'], text=True))"
        self.assertEqual(self.end({"main": "a.py", "files": {"a.py": source}}), {"value": "a\n"})
        self.assertEqual(list(self.folder.glob(".cache/*/*.used")), [])

    def test_only_old_and_unused_installations_are_deleted(self):
        cache = self.folder / ".cache/fleet-workflows"
        self.loaded(self.pack())
        for name in ("old", "old.partial", "recent", "released"):
            self.write(cache / name / "fleet-requirements.txt", "")
        for name in ("old.used", "npm.used", "npm/package.json", *(f"days/{day}" for day in range(40))):
            self.write(cache / name, "1")
        self.write(cache / "recent.used", "20")
        before = set(cache.iterdir())
        for path in before:
            os.utime(path, (0, 0))

        self.uv("add", "--no-sync", "linter")
        packed = self.pack()
        offline = (self.folder / "index").rename(self.folder / "offline")
        self.assertIn("error", self.process().load(packed["files"], packed["main"]))
        self.assertLessEqual(before, set(cache.iterdir()))

        offline.rename(self.folder / "index")
        self.loaded(packed)
        self.assertEqual({path.name for path in before - set(cache.iterdir())}, {"old", "old.partial"})
