"""A project is packed as a whole, except its files for development and those that need a decision."""

import re
import subprocess

from robot import HEADER, SDK, ProcessTest

PROJECT = "[project]\nname = 'shop'\nversion = '1'\n"
SETTINGS = PROJECT + "[tool.fleet]\n"
SCREEN = f"""{HEADER}
from pathlib import Path
lists = (Path(__file__).parent / "blocked").glob("*")
workflow("t/w")(lambda job: [list(file.read_bytes()) for file in sorted(lists)])
"""
CHECK = f"""{HEADER}
import pkgutil
from shop import rules
workflow("t/w")(lambda job: [module.name for module in pkgutil.iter_modules(rules.__path__)])
"""
RULES = {"shop/__init__.py": "", "shop/rules/__init__.py": "", "shop/rules/limit.py": ""}
FOR_DEVELOPMENT = """
    README.md LICENSE Dockerfile fleet.yaml .gitignore .env.example .git/HEAD .venv/a.py env/pyvenv.cfg env/a.txt
    .pytest_cache/a dist/shop.whl shop.egg-info/PKG-INFO tests/orders.csv shop/test_a.py shop/__pycache__/a.pyc
    shop/py.typed tools/pyproject.toml tools/a.py
""".split()


class ContentsTest(ProcessTest):
    def write(self, files):
        for name, content in files.items():
            file = self.folder / "app" / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content if isinstance(content, bytes) else content.encode())

    def pack(self, files, main="main.py"):
        self.write(files)
        return self.process().ask("pack", sdk=SDK, path=f"app/{main}")

    def names(self, files, main="main.py"):
        packed = self.pack(files, main)
        self.assertNotIn("error", packed)
        return set(packed["files"]) - {".fleet-project.json"}

    def output(self, files, main):
        packed = self.pack(files, main)
        self.assertNotIn("error", packed)
        process = self.process()
        self.assertNotIn("error", process.load(packed["files"], packed["main"]))
        process.start()
        return process.advance()["end"]["value"]

    def proposal(self, files):
        """The line that the refusal tells to write."""
        detail = self.pack(files).get("error", {}).get("detail", "")
        self.assertRegex(detail, r"write `exclude = .*` in the table `\[tool.fleet\]` of pyproject.toml")
        return re.search("`(exclude = .*?)`", detail)[1]


class Contents(ContentsTest):
    def test_data_files_arrive_byte_for_byte(self):
        files = {"shop/__init__.py": "", "shop/screen.py": SCREEN, "shop/blocked/a": "C", "shop/blocked/b": b"\xff\0"}
        for project in (PROJECT, SETTINGS):
            self.assertEqual(self.output(files | {"pyproject.toml": project}, "shop/screen.py"), [[67], [255, 0]])

    def test_plugins_arrive_with_a_project_and_with_a_script(self):
        self.assertEqual(self.output(RULES | {"main.py": CHECK}, "main.py"), ["limit"])
        self.assertEqual(self.output({"pyproject.toml": SETTINGS, "shop/check.py": CHECK}, "shop/check.py"), ["limit"])

    def test_entry_points_are_found(self):
        project = SETTINGS + "[project.entry-points.'shop.rules']\nlimit = 'limit:MAX'"
        main = f"{HEADER}\nfrom importlib.metadata import entry_points\n"
        main += "workflow('t/w')(lambda job: [each.load() for each in entry_points(group='shop.rules')])"
        files = {"pyproject.toml": project, "main.py": main, "limit.py": "MAX = 5"}
        self.assertEqual(self.output(files, "main.py"), [5])

    def test_files_for_development_do_not_change_a_version(self):
        packed = self.pack({"pyproject.toml": SETTINGS, "main.py": "import shop", "shop/__init__.py": ""})
        self.assertEqual(list(packed["files"]), [".fleet-project.json", "main.py", "shop/__init__.py"])
        self.assertEqual(self.pack(dict.fromkeys(FOR_DEVELOPMENT, "")), packed)

    def test_single_file_stays_alone(self):
        self.assertEqual(self.pack({"main.py": "import pip", "notes.txt": ""})["files"], {"main.py": "import pip"})
        files = {"pyproject.toml": PROJECT, "jobs/a.py": "import pip", "jobs/b.py": "", "jobs/.env": ""}
        self.assertEqual(self.pack(files, "jobs/a.py")["files"], {"a.py": "import pip"})

    def test_files_that_nothing_imports_are_marked_and_not_compiled(self):
        packed = self.pack({"pyproject.toml": SETTINGS, "main.py": "import a", "a.py": "", "b.py": "("})
        self.assertEqual(packed.get("unimported"), ["b.py"])

    def test_exclude_yields_only_to_the_name_of_a_file(self):
        settings = "files = ['data', 'docs/a.md']\nexclude = ['docs', '**/*.log', 'local.py', 'absent']"
        files = dict.fromkeys(["data/a.csv", "data/a.log", "docs/a.md", "docs/b.md", "local.py"], "")
        files |= {"pyproject.toml": SETTINGS + settings, "main.py": "import local"}
        self.assertEqual(self.names(files), {"main.py", "data/a.csv", "docs/a.md"})


class Decisions(ContentsTest):
    def setUp(self):
        super().setUp()
        self.write({"pyproject.toml": SETTINGS, "main.py": ""})

    def test_secrets_need_a_decision(self):
        key = "-----BEGIN " + "PRIVATE KEY-----\nQQ==\n"
        files = {".env": "A=1", "tls/own.pem": key, "tls/authority.pem": "public", "config/credentials.json": "{}"}
        line = self.proposal(files)
        self.assertEqual(line, 'exclude = [".env", "config", "tls/own.pem"]')
        self.assertEqual(self.names({"pyproject.toml": SETTINGS + line}), {"main.py", "tls/authority.pem"})
        self.assertIn(".env", self.names({"pyproject.toml": SETTINGS + line + "\nfiles = ['.env']"}))

    def test_files_that_git_ignores_need_a_decision(self):
        subprocess.run(["git", "init", "--quiet", self.folder], check=True)
        files = {".gitignore": "*.db\nout/\n.venv", "local.db": "", "out/a/b.csv": "", ".venv/a": "", "rates.csv": ""}
        self.assertEqual(self.proposal(files), 'exclude = ["local.db", "out"]')

        (self.folder / ".gitignore").write_text("app")
        self.assertIn("rates.csv", self.names({}))

    def test_large_files_need_a_decision(self):
        files = {"pyproject.toml": SETTINGS + "exclude = ['old']", "data/a.csv": "", "data/b.bin": b"\xff" * 900_000}
        line = self.proposal(files)
        self.assertEqual(line, 'exclude = ["old", "data/b.bin"]')

        photos = {f"photos/{number}.jpg": b"\xff" * 100_000 for number in range(30)}
        line = self.proposal(photos | {"pyproject.toml": SETTINGS + line})
        self.assertEqual(line, 'exclude = ["old", "data/b.bin", "photos"]')
        self.assertEqual(self.names({"pyproject.toml": SETTINGS + line}), {"main.py", "data/a.csv"})

    def test_links_out_of_the_project_need_a_decision(self):
        (self.folder / "outer.txt").write_text("")
        for name, target in {"file": "../outer.txt", "folder": "..", "broken": "absent", "own": "main.py"}.items():
            (self.folder / "app" / name).symlink_to(target)
        line = self.proposal({})
        self.assertEqual(line, 'exclude = ["broken", "file", "folder"]')
        self.assertEqual(self.names({"pyproject.toml": SETTINGS + line}), {"main.py", "own"})
