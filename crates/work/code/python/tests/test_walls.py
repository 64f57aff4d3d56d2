"""A walled process has a read-only project, and leaves libraries to an installer."""

import io
import os
import zipfile
from contextlib import redirect_stderr
from unittest.mock import patch

from fleet_workflows import Job, testing, workflow
from robot import HEADER, SDK, WITHOUT_CAPABILITIES, ProcessTest

WRITER = f"""{HEADER}
def write(path):
    try:
        open(path, "a").close()
    except OSError as error:
        return error.strerror

AT_IMPORT = write("new.txt")

@workflow("t/w")
def w(job):
    return job.step("s", lambda: [open("data/a.txt").read(), AT_IMPORT, write("data/a.txt"), write("data/new.txt")])
"""
TAXED = f"""# /// script
# dependencies = ["tax"]
# ///
{HEADER}
import tax
print("imported")
workflow("t/w")(lambda job: tax.RATE)
"""


@workflow("t/cache")
def cache(job: Job) -> str:
    return job.step("s", lambda: os.environ["XDG_CACHE_HOME"] + os.environ["OTHER"])


class Walls(ProcessTest):
    def walled(self, **environment):
        return self.process(launcher=WITHOUT_CAPABILITIES, XDG_CACHE_HOME=str(self.folder / "cache"), **environment)

    def install(self, files):
        """Only the installer's home, which is read-only, makes the test's folder pip's source."""
        home = self.folder / "home"
        if not home.exists():
            (home / ".pip").mkdir(parents=True)
            (home / ".pip/pip.conf").write_text(f"[install]\nno-index = true\nfind-links = {self.folder}\n")
            home.chmod(0o500)
        installer = self.walled(HOME=str(home))
        response = installer.ask("install", sdk=SDK, files=files, main="main.py")
        self.assertEqual(installer.logs, [])
        return response

    def publish(self):
        with zipfile.ZipFile(self.folder / "tax-19-py3-none-any.whl", "w") as wheel:
            wheel.writestr("tax.py", "RATE = 19")
            wheel.writestr("tax-19.dist-info/METADATA", "Metadata-Version: 2.1\nName: tax\nVersion: 19\n")
            wheel.writestr("tax-19.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
            wheel.writestr("tax-19.dist-info/RECORD", "")

    def test_project_is_the_read_only_working_directory(self):
        process = self.walled()
        process.load({"main.py": WRITER, "data/a.txt": "a"}, isWalled=True)
        process.start()
        process.advance()
        self.assertEqual(process.run("s").get("value"), ["a", *["Permission denied"] * 3])
        process.child.stdin.close()
        self.assertEqual(process.child.wait(), 0)
        process.child.stdin = None

    def test_only_the_installer_installs(self):
        files = {"main.py": TAXED}
        # If this process ran pip after all, it would reach no index.
        self.assertEqual(self.walled(PIP_NO_INDEX="1").load(files, isWalled=True), {"type": "needsLibraries"})
        error = self.install(files)["error"]
        self.assertEqual((error["title"], error.get("final")), ("InstallationError", None))

        self.publish()
        self.assertEqual(self.install(files), {"type": "installed"})
        process = self.walled()
        self.assertEqual(process.load(files, isWalled=True)["type"], "loaded")
        process.start()
        self.assertEqual(process.advance()["end"], {"value": 19})
        self.assertEqual(len(list(self.folder.glob("cache/fleet-workflows/*/tax.py"))), 1)

    def test_installer_keeps_the_paths_in_its_errors(self):
        (self.folder / "cache").touch()
        self.assertIn(f"in {self.folder}/cache/fleet-workflows:", self.install({"main.py": TAXED})["error"]["detail"])

    def test_installer_imports_nothing(self):
        self.assertEqual(self.install({"main.py": "raise ValueError"}), {"type": "installed"})

    def test_compiled_package_is_below_an_absolute_cache_home(self):
        self.folder.chmod(0o777)
        self.walled().load({"main.py": ""})
        self.assertTrue(list(self.folder.glob("cache/fleet-workflows/compiled/*")))

        self.folder.chmod(0o700)
        self.process(XDG_CACHE_HOME="relative").load({"main.py": ""})
        self.assertTrue(list(self.folder.glob(".cache/fleet-workflows/compiled/*")))

    def test_step_may_read_the_cache_home(self):
        with patch.dict(os.environ, XDG_CACHE_HOME="a", OTHER="b"), redirect_stderr(io.StringIO()) as log:
            testing.run(cache)
        self.assertRegex(log.getvalue(), r"^warning: .* `OTHER`.*\n$")
