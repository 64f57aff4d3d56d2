"""Workflows in Python and TypeScript, with `fleetctl run` and on a node."""

import base64
import hashlib
import io
import json
import tarfile
import threading
import zipfile
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from support import Case, Node, native, run, script, until, windows, workflow

PACKAGES = Path(__file__).resolve().parents[3] / "crates/work/code"
# Text mode would change the line ends, and take Ctrl-Z for the end of a file.
TEXT = "Größe 5 € 日本\r\n\x1a\n"


class Scenarios:
    """The tests of both languages. A subclass has the programs."""

    def write(self, files):
        """Saves a program with the line ends of Windows, and returns the path of its main file."""
        for name, text in files.items():
            file = self.folder / "program" / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8", newline="\r\n")
        return native(self.folder / "program" / self.main)

    def run_program(self, files, **members):
        options = ["--input", "@" + native(self.save(members, "input.json")), "--verbose", "-o", "json"]
        return run([*windows("fleetctl"), "run", self.write(files), *options], cwd=self.folder)

    def start_node(self):
        self.node = Node(self, "desk", "start")
        until("the node is ready", lambda: self.node.control("status").returncode == 0)

    def submit(self, files, *flags, **members):
        self.json_of(self.node.control("workflow", "deploy", self.write(files)))
        return self.node.control("submit", "test/it", "--input", json.dumps(members), *flags)

    def serve(self, name, content):
        """The address of a file with this content."""
        (self.folder / name).write_bytes(content)
        server = ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=self.folder))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}/{name}"

    def test_steps_keep_their_text_and_print(self):
        ended = self.run_program(self.shop, text=TEXT * 20_000)
        self.assertTrue(self.json_of(ended) == {"text": TEXT * 20_000}, ended.stdout[:200])
        self.assertIn("Grüße 日本\n", ended.stderr)

    def test_error_has_the_same_place_as_on_linux(self):
        ended = self.run_program(self.shop, text="")
        self.assertNotEqual(ended.returncode, 0)
        self.assertIn(f"leer ({self.module}:4)", ended.stdout + ended.stderr)
        self.assertNotRegex(ended.stdout + ended.stderr, r"shop\\|fleet-code-|<fleet>|fleet-workflows:")

    def test_children_cannot_touch_the_protocol(self):
        ended = self.run_program(self.parent)
        self.assertEqual(self.json_of(ended), ["", ""])
        self.assertIn("child read 0", ended.stderr)

    def test_library_is_installed(self):
        self.assertEqual(self.json_of(self.run_program(self.with_library())), 19)

    def test_code_with_a_library_waits_until_it_names_windows(self):
        self.start_node()
        files = self.with_library()
        job = self.json_of(self.submit(files))["jobId"]
        until("the job names its reason", lambda: "libraries may need" in self.node.control("job", "get", job).stdout)

        files[self.main] = files[self.main].replace(*self.for_windows)
        self.assertEqual(self.json_of(self.submit(files, "--wait")), 19)

    def test_names_that_windows_would_change_are_refused(self):
        for names, cause in [
            (["a.txt", "A.txt"], "are the same name on Windows"),
            (["Data/a", "data/b"], "are the same name on Windows"),
            *(([name], "Windows does not allow") for name in ["a.txt:b", "data/nul.txt", "a."]),
        ]:
            files = self.shop | dict.fromkeys(names, "")
            call = {"call": "code", "with": {"language": self.language, "main": self.main, "files": files}}
            self.assertIn(cause, self.refusal(call), names)

    def test_node_stores_the_same_file_names_as_on_linux(self):
        self.start_node()
        self.assertEqual(self.json_of(self.submit(self.shop, "--wait", text=TEXT)), {"text": TEXT})
        stored = json.dumps(self.json_of(self.node.control("workflow", "get", "test/it")))
        self.assertIn(self.module, stored)
        self.assertNotIn("shop/Order", stored)

    def test_job_continues_after_its_node_was_killed(self):
        self.start_node()
        job = self.json_of(self.submit(self.counter, url=self.witness.url, mark=native(self.folder / "mark")))["jobId"]
        until("the second step runs", lambda: self.witness.holders)
        self.node.kill()
        until("the process has ended with its node", lambda: not self.witness.holders)

        (self.folder / "mark").touch()
        self.node.start()
        until("the node is ready", lambda: self.node.control("status").returncode == 0)
        self.assertEqual(self.node.control("job", "watch", job).returncode, 0)
        self.assertEqual(self.json_of(self.node.control("job", "get", job))["output"], [204, 204])
        self.assertEqual(self.witness.paths, ["/first", "/hold", "/second"])

    def test_process_serves_only_one_job(self):
        """Nothing would tell whether the first job has left a program behind."""
        self.start_node()
        self.assertEqual([self.json_of(self.submit(self.tally, "--wait")) for _ in range(2)], [1, 1])

    def test_server_offers_tasks_whose_children_are_noisy(self):
        file = native(self.save(self.server, self.main))
        stdio = {"command": self.interpreter, "arguments": [file, native(PACKAGES)]}
        call = {"call": "own.echo", "with": {"text": TEXT}}
        definition = native(self.save(workflow(call, call, tools={"own": {"stdio": stdio}})))
        self.assertEqual(self.json_of(run([*windows("fleetctl"), "run", definition, "-o", "json"])), {"text": TEXT})

    def test_client_finds_the_credential_in_the_profile(self):
        self.start_node()
        self.json_of(self.node.control("workflow", "deploy", self.write(self.shop)))
        (self.folder / ".config/fleet").mkdir(parents=True)
        (self.folder / ".config/fleet/credential.json").write_bytes((self.node.data / "admin.json").read_bytes())

        arguments = [native(self.folder), self.node.address, native(PACKAGES)]
        self.assertEqual(json.loads(self.result(script(*self.client, arguments=arguments))), {"text": "Größe"})


class Python(Scenarios, Case):
    language = "python"
    interpreter = "python"
    main = "main.py"
    module = "shop/order.py"
    for_windows = ('"test/it"', '"test/it", version="2.0.0", settings={"platform": "windows"}')
    header = 'from fleet_workflows import workflow\n@workflow("test/it")\n'
    shop = {
        main: "from shop import Order\n"
        + header
        + 'def it(job, text: str):\n    return {"text": job.step("a", Order.book, text)}',
        "shop/__init__.py": "from .order import Order",
        module: """class Order:
            def book(text):
                print("Grüße 日本")
                assert text, "leer"
                return text
        """,
    }
    parent = {
        main: header
        + r"""def it(job):
            def start():
                import os, subprocess, sys
                os.write(1, b'\x1e{"type": "turn"')
                child = "import sys; print('\\x1echild read', len(sys.stdin.read()))"
                subprocess.run([sys.executable, "-c", child], check=True)
                return sys.stdin.read()
            async def wait():
                import asyncio
                return await asyncio.to_thread(start)
            return [job.step("a", start), job.step("b", wait)]
        """
    }
    counter = {
        main: header
        + """def it(job, url: str, mark: str):
            import os, urllib.request
            def get(path):
                return urllib.request.urlopen(url + path).status
            first = job.step("a", get, "/first")
            return [first, job.step("b", lambda: get("/second" if os.path.exists(mark) else "/hold"))]
        """
    }
    tally = {
        main: "jobs = []\n" + header + "def it(job):\n    return job.step('a', lambda: jobs.append(1) or len(jobs))"
    }
    server = """if True:
        import subprocess, sys
        sys.path.append(sys.argv[1] + "/python")
        sys.dont_write_bytecode = True
        from fleet_workflows import serve, task
        @task
        def echo(text: str):
            print("noise", end="")
            subprocess.run([sys.executable, "-c", "import sys; print(sys.stdin.read(), end='noise')"], check=True)
            return {"text": text}
        serve(echo)
    """
    client = (
        "python",
        """if True:
            import json, os, sys
            os.environ["USERPROFILE"], os.environ["FLEET_ENDPOINT"], packages = sys.argv[1:]
            sys.path.append(packages + "/python")
            sys.dont_write_bytecode = True
            from fleet_workflows import Client
            print(json.dumps(Client.from_environment().submit("test/it", {"text": "Größe"}).result()))
        """,
    )

    def test_step_can_use_a_pool_of_processes(self):
        source = """def it(job):
            return job.step("a", squares)
        \ndef square(number):
            return number * number
        \ndef squares():
            from concurrent.futures import ProcessPoolExecutor
            with ProcessPoolExecutor(2) as pool:
                return list(pool.map(square, [2, 3]))
        """
        self.assertEqual(self.json_of(self.run_program({self.main: self.header + source})), [4, 9])

    def with_library(self):
        archive = io.BytesIO()
        with zipfile.ZipFile(archive, "w") as wheel:
            wheel.writestr("tax.py", "RATE = 19")
            wheel.writestr("tax-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: tax\nVersion: 1\n")
            wheel.writestr("tax-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
            wheel.writestr("tax-1.dist-info/RECORD", "")
        url = self.serve("tax-1-py3-none-any.whl", archive.getvalue())
        metadata = f"# /// script\n# dependencies = ['tax @ {url}']\n# ///\n"
        return {self.main: f"{metadata}import tax\n{self.header}def it(job):\n    return tax.RATE"}


class TypeScript(Scenarios, Case):
    language = "typescript"
    interpreter = "node"
    main = "main.ts"
    module = "shop/order.ts"
    for_windows = ("'1.0.0'", "{ version: '2.0.0', settings: { platform: 'windows' } }")
    header = "import { workflow } from 'fleet-workflows';\nworkflow('test/it', '1.0.0', async (job, input: any) => "
    shop = {
        main: "import { book } from './shop/order.ts';\n"
        + header
        + "({ text: await job.step('a', () => book(input.text)) }));",
        module: """import { FinalError } from 'fleet-workflows';
            export function book(text: string): string {
              console.log('Grüße 日本');
              if (!text) throw new FinalError('leer');
              return text;
            }""",
    }
    parent = {
        main: r"""import { execFileSync, spawn } from 'node:child_process';
            import { once } from 'node:events';
            import { text } from 'node:stream/consumers';
            const child = ['-c', "import sys; print('\\x1echild read', len(sys.stdin.read()))"];
        """
        + header
        + """[
              await job.step('a', () => (execFileSync('python', child, { stdio: 'inherit' }), text(process.stdin))),
              await job.step('b', async () => {
                const [code] = await once(spawn('python', child, { stdio: [0, process.stdout, 'inherit'] }), 'exit');
                return code === 0 ? '' : code;
              }),
            ]);"""
    }
    counter = {
        main: "import { existsSync } from 'node:fs';\n"
        + header
        + """{
              const get = async (path: string) => (await fetch(input.url + path)).status;
              return [
                await job.step('a', () => get('/first')),
                await job.step('b', () => get(existsSync(input.mark) ? '/second' : '/hold')),
              ];
            });"""
    }
    tally = {main: "let jobs = 0;\n" + header + "job.step('a', () => ++jobs));"}
    server = """
        import { execFileSync } from 'node:child_process';
        import { pathToFileURL } from 'node:url';
        const { serve, task } = await import(pathToFileURL(`${process.argv[2]}/typescript/src/index.ts`));
        const input = { type: 'object', properties: { text: { type: 'string' } } };
        await serve([task('echo', { input }, (_: unknown, { text }: { text: string }) => {
          process.stdout.write('noise');
          execFileSync('python', ['-c', "import sys; print(sys.stdin.read(), end='noise')"], { stdio: 'inherit' });
          return { text };
        })]);
    """
    client = (
        "js",
        """(async () => {
            const [profile, endpoint, packages] = process.argv.slice(2);
            Object.assign(process.env, { USERPROFILE: profile, FLEET_ENDPOINT: endpoint });
            const { pathToFileURL } = await import('node:url');
            const { Client } = await import(pathToFileURL(`${packages}/typescript/src/index.ts`).href);
            const job = await Client.fromEnvironment().submit('test/it', { text: 'Größe' });
            console.log(JSON.stringify(await job.result()));
        })();""",
    )

    def with_library(self):
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w:gz") as package:
            for name, content in [
                ("package.json", b'{"name": "tax", "version": "1.0.0"}'),
                ("index.js", b"exports.rate = 19;"),
            ]:
                entry = tarfile.TarInfo(f"package/{name}")
                entry.size = len(content)
                package.addfile(entry, io.BytesIO(content))
        url = self.serve("tax.tgz", archive.getvalue())
        integrity = "sha512-" + base64.b64encode(hashlib.sha512(archive.getvalue()).digest()).decode()

        manifest = {"dependencies": {"tax": url}}
        packages = {"": manifest, "node_modules/tax": {"version": "1.0.0", "resolved": url, "integrity": integrity}}
        return {
            self.main: f"import {{ rate }} from 'tax';\n{self.header}rate);",
            "package.json": json.dumps(manifest),
            "package-lock.json": json.dumps({"lockfileVersion": 3, "packages": packages}),
        }
