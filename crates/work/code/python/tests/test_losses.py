"""Warnings about work that is cut off or left running. Correct programs get none."""

import gzip

from robot import ProcessTest

LIBRARY = """
import asyncio, threading

async def maintain(started):
    asyncio.get_running_loop().call_soon(started.set)
    await asyncio.wait_for(asyncio.Event().wait(), 1000)

def watch(started):
    started.set()
    threading.Event().wait(1000)

async def connect():
    threading.Thread(target=watch, args=[started := threading.Event()], daemon=True).start()
    started.wait()
    asyncio.get_running_loop().call_later(1000, print)
    asyncio.create_task(maintain(started := asyncio.Event()))
    await started.wait()
"""


class LossTest(ProcessTest):
    def test_request_without_a_response_is_named(self) -> None:
        ends = {"None": 1, "job.continue_as_new({})": 1, "request.respond()": 0, "request.reject('no')": 0}
        for end, count in ends.items():
            process = self.started(f"""
                @workflow("t/w")
                def cart(job):
                    request = job.receive("r", "add")
                    return {end}
            """)
            process.advance()
            turn = process.advance({"name": "r", "value": {"id": "1", "type": "add", "data": None}})
            self.assertIn("value", turn["end"])
            self.assertEqual(str(process.logs).count("without responding to a request `add`"), count, end)

    def test_step_that_is_cut_off_without_its_compensation_is_named(self) -> None:
        for winner, count in {"due": 1, "pay": 0}.items():
            process = self.started("""
                @workflow("t/w", cleanup="1m")
                def order(job):
                    with job.saga() as saga:
                        saga.undo("pay", lambda: None)
                        job.first([job.start.step("pay", lambda: None), job.start.sleep("due", "1h")])
            """)
            process.advance()
            self.assertIn("value", process.advance({"name": winner, "value": None})["end"])
            self.assertEqual(str(process.logs).count("`pay` without its compensation"), count, winner)

    def test_background_work_of_a_library_gets_no_warning(self) -> None:
        process = self.started(f"""
            library = dict(__name__="mailer")
            exec(compile({LIBRARY!r}, "library", "exec"), library)

            @workflow("t/w", cleanup="1m")
            def order(job):
                with job.saga() as saga:
                    saga.undo("book", lambda: None)
                    job.step("book", lambda: library["connect"]())
                    raise OSError
        """)
        process.advance()
        self.assertIn("undoes", process.advance(process.run("book"))["requests"][0])
        self.assertEqual(process.logs, [])

    def test_own_thread_is_named_once_before_a_wait(self) -> None:
        process = self.started("""
            import threading

            @workflow("t/w")
            def order(job):
                job.step("book", lambda: threading.Timer(1000, int).start())
                job.sleep("rest", "1d")
        """)
        process.advance()
        process.advance(process.run("book"))
        self.assertIn("will cut off the thread", str(process.logs))
        self.assertTrue(process.advance({"name": "rest", "value": None})["hasChildren"])
        self.assertEqual(str(process.logs).count("warning:"), 1)

    def test_exit_hooks_run_but_cannot_keep_the_process(self) -> None:
        process = self.started("""
            import atexit, os, threading
            atexit.register(threading.Event().wait)
            atexit.register(os.write, 2, b"flushed")

            @workflow("t/w")
            def order(job):
                job.sleep("rest", "1d")
        """)
        process.advance()
        process.child.communicate()
        self.assertEqual((process.child.returncode, process.stderr()), (71, "flushed"))

    def test_open_files_are_saved_and_a_failed_hook_sets_the_status(self) -> None:
        for hook, status in [("int", 0), ("sys.exit", 0), ("int, 'secret'", 70)]:
            process = self.started(f"""
                import atexit, gzip, sys
                rows = open("{self.folder}/rows", "w")
                packed = gzip.open("{self.folder}/packed", "wt")
                atexit.register(rows.write, "end")
                atexit.register({hook})

                @workflow("t/w")
                def order(job):
                    job.step("book", lambda: rows.write("row,") + packed.write("row"))
            """)
            process.advance()
            process.run("book")
            self.assertEqual((self.folder / "rows").read_text(), "row,")

            output, _ = process.child.communicate()
            self.assertEqual((process.child.returncode, output, process.logs), (status, b"", []))
            self.assertEqual((self.folder / "rows").read_text(), "row,end")
            self.assertEqual(gzip.decompress((self.folder / "packed").read_bytes()), b"row")
