"""Packing the files of a program, and installing its libraries with the real pip from wheels that the test builds."""

import hashlib
import unittest
import zipfile

from fleet_workflows._metadata import satisfies
from robot import SDK, ProcessTest

WORKFLOW = "from fleet_workflows import workflow\n@workflow('t/w')\ndef w(job):\n    import tax\n    return tax.RATE\n"


def script(*lines):
    return "".join(f"# {line}\n" for line in ["/// script", *lines, "///"]) + WORKFLOW


class Packing(ProcessTest):
    def pack(self, files, main="main.py"):
        for name, content in files.items():
            file = self.folder / "app" / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content if isinstance(content, bytes) else content.encode())
        return self.process().ask("pack", sdk=SDK, path=f"app/{main}")

    def test_imported_and_listed_files_are_packed_unchanged(self):
        main = script("[tool.fleet]", "image = 'python:3'", "files = ['texts/*.txt']")
        needed = {
            "main.py": "\ufeff" + main.replace("\n", "\r\n"),
            "tax.py": "import json, requests\nfrom shop.rates import eu\nraise SystemExit",
            "shop/rates/__init__.py": "",
            "shop/rates/eu.py": "from ..plugins import *",
            "shop/plugins/__init__.py": "__all__ = ['a']",
            "shop/plugins/a.py": "import tax",
            "texts/mail.txt": "ä\r\n",
        }
        packed = self.pack(needed | {"unused.py": "(", ".env": "KEY=1"})
        self.assertEqual(packed, {"type": "packed", "main": "main.py", "files": needed, "image": "python:3"})

    def test_main_file_with_an_extension_in_capitals_brings_its_imports(self):
        files = {"MAIN.PY": "import tax", "tax.py": ""}
        self.assertEqual(self.pack(files, main="MAIN.PY")["files"], files)

    def test_metadata_is_read_with_each_kind_of_line_end(self):
        for end in ("\n", "\r\n", "\r"):
            packed = self.pack({"main.py": script("tool.fleet.image = 'python:3'").replace("\n", end)})
            self.assertEqual(packed.get("image"), "python:3", repr(end))

    def test_incomplete_programs_are_refused(self):
        (self.folder / "app").mkdir()
        (self.folder / "outer.py").write_text("")
        (self.folder / "app/linked.py").symlink_to("../outer.py")
        others = {"broken.py": "\n(", "old.py": b"\xe4", "random.py": "", "loose.txt": "tax>=1", "other.txt": "vat==1"}
        for main, cause in [
            ("import broken", r"never closed \(broken.py:2\)"),
            ("import old", "old.py is not UTF-8"),
            ("import random", r"name of a standard module; rename it \(main.py:1\)"),
            ("from .. import outer", "relative import leaves"),
            ("import linked", "linked.py is a link to a file outside"),
            ("import sys\nsys.path.append('..')\nimport outer", r"`outer` is outside.*\(main.py:3\)"),
            (script("tool.fleet.files = ['../outer.py']"), "outside the folder"),
            (script("tool.fleet.files = ['absent']"), "matches no file"),
            (script("dependencies = 'tax'"), "must be a list"),
            (script("[tool.fleet]", "dependencies = ['tax']"), "no setting `dependencies` here"),
            (script("tool.uv.sources.tax.path = '.'"), "robots do not use the sources"),
            (script("tool.fleet-workflows.image = 'python:3'"), "write `tool.fleet`"),
            ("\n#/// script\n# ///\n", "line 2 must be exactly `# /// script`"),
            ("  # /// Script\n  # ///\n", "line 1 must be exactly `# /// script`"),
            ("# /// script\n# dependencies = []\n", "the last one must be"),
            (script("tool.fleet.lock = 'loose.txt'"), "`tax>=1` in loose.txt is not pinned"),
            (script("dependencies = ['tax']", "tool.fleet.lock = 'other.txt'"), "lacks the dependency `tax`"),
        ]:
            with self.subTest(cause):
                self.assertRegex(self.pack(others | {"main.py": main})["error"]["detail"], cause)


class Libraries(ProcessTest):
    def wheel(self, version):
        """Builds the library `tax`, and makes this folder pip's only source. Returns the wheel's hash."""
        (self.folder / ".pip").mkdir(exist_ok=True)
        (self.folder / ".pip/pip.conf").write_text(f"[install]\nno-index = true\nfind-links = {self.folder}\n")
        path, info = self.folder / f"tax-{version}-py3-none-any.whl", f"tax-{version}.dist-info"
        with zipfile.ZipFile(path, "w") as wheel:
            wheel.writestr("tax.py", f"RATE = {version}")
            wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: tax\nVersion: {version}\n")
            wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
            wheel.writestr(f"{info}/RECORD", "")
        return hashlib.sha256(path.read_bytes()).hexdigest()

    def rate(self, process):
        process.start()
        return process.advance()["end"]

    def test_concurrent_processes_share_one_installation(self):
        self.wheel(19)
        files = {"main.py": script("dependencies = ['Fleet_Workflows @ file:///absent', 'tax']")}
        processes = [self.process(), self.process()]
        for process in processes:
            process.send("load", sdk=SDK, files=files, main="main.py", installs=True)
        for process in processes:
            self.assertEqual((process.receive()["type"], self.rate(process)), ("loaded", {"value": 19}))
        self.wheel(20)
        later = self.process()
        later.load(files)
        self.assertEqual(self.rate(later), {"value": 19})

    def test_failed_installation_is_reported_and_repeated(self):
        self.wheel(21)
        files = {"main.py": script("tool.fleet.lock = 'pins.txt'"), "pins.txt": "\ufefftax==19 \\\r\n  # via x\r\n"}
        error = self.process().load(files)["error"]
        self.assertEqual((error["title"], error.get("final")), ("InstallationError", None))
        self.assertIn("No matching distribution found for tax==19", error["detail"])
        self.wheel(19)
        process = self.process()
        process.load(files)
        self.assertEqual(self.rate(process), {"value": 19})

    def test_pylock_installs_only_the_locked_file(self):
        def files(digest):
            package = f"name = 'tax'\nversion = '19'\nwheels = [{{hashes.sha256 = '{digest}'}}]"
            lock = f"lock-version = '1.0'\n[[packages]]\n{package}"
            return {"main.py": script("tool.fleet.lock = 'pylock.toml'"), "pylock.toml": lock}

        digest, process = self.wheel(19), self.process()
        self.assertIn("DO NOT MATCH THE HASHES", self.process().load(files("0" * 64))["error"]["detail"])
        process.load(files(digest))
        self.assertEqual(self.rate(process), {"value": 19})

    def test_requirements_file_of_a_project_pins_its_libraries(self):
        self.wheel(19)
        self.wheel(20)
        project = "[project]\ndependencies = ['tax>=1']"
        for name, files in {
            "with-project": {"pyproject.toml": project, "requirements.txt": "tax==19"},
            "alone": {"requirements.txt": "-r base.txt\n-e .", "base.txt": "tax<20  # no pin"},
        }.items():
            (self.folder / name).mkdir()
            for file, text in (files | {"main.py": WORKFLOW}).items():
                (self.folder / name / file).write_text(text)
            process = self.process()
            process.load(self.process().ask("pack", sdk=SDK, path=f"{name}/main.py")["files"])
            self.assertEqual(self.rate(process), {"value": 19}, name)

        (self.folder / "alone/base.txt").write_text("-e ../library")
        error = self.process().ask("pack", sdk=SDK, path="alone/main.py")["error"]
        self.assertIn("cannot install `-e ../library` in base.txt", error["detail"])

    def test_image_installs_nothing_but_checks_the_version(self):
        self.wheel(19)
        loaded = self.process().load({"main.py": script("dependencies = ['absent']")}, installs=False)
        self.assertEqual(loaded["type"], "loaded")
        failed = self.process().load({"main.py": script("requires-python = '>=4'")}, installs=False)
        self.assertIn("main.py requires Python >=4", failed["error"]["detail"])


class Versions(unittest.TestCase):
    def test_specifiers_follow_the_packaging_standard(self):
        for specifier in [">=3.11", ">3.11", "==3.11.*", "~=3.9", "~=3.11.2", ">= 3.9, <4", "!=3.11", "<=3.11.7"]:
            self.assertTrue(satisfies((3, 11, 7), specifier), specifier)
        for specifier in [">=3.12", "==3.11", "!=3.11.*", "~=3.10.0", ">=3.9,<3.11", "<=3.11"]:
            self.assertFalse(satisfies((3, 11, 7), specifier), specifier)
