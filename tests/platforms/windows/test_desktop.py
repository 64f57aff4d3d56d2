"""The desktop tools, with Notepad and the program of orders.c. Files show what the programs have received."""

import json
import os
import struct
import subprocess
import tempfile
import unittest
import zlib
from pathlib import Path
from unittest import mock

from support import HAS_WINE, PATIENCE, PYTHON, WINE, Case, native, run, script, until, windows

HERE = Path(__file__).resolve().parent
TEXT = "Zoë has paid 120 € in 東京 😀"
COMPILERS = "x86_64-w64-mingw32-" if HAS_WINE else ""
ORDERS = None
only_under_wine = unittest.skipUnless(HAS_WINE, "the Notepad of Windows has other controls in each version")
only_on_windows = unittest.skipIf(HAS_WINE, "Wine has almost no UI Automation")


def setUpModule():
    global ORDERS
    folder = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
    ORDERS = folder / "orders.exe"
    subprocess.run([f"{COMPILERS}windres", HERE / "orders.rc", folder / "dialogs.o"], check=True)
    flags = ["-municode", "-mwindows", "-Wall", "-Werror", "-lcomctl32", "-o", ORDERS]
    subprocess.run([f"{COMPILERS}gcc", HERE / "orders.c", folder / "dialogs.o", *flags], check=True)


class Tools:
    """A session of a tool server. Each method that it lacks calls the tool of that name."""

    def __init__(self, test, server="desktop"):
        self.test = test
        command = [*windows("fleet-tools"), "stdio", server]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        test.addCleanup(self.close)
        self.request("initialize", {"protocolVersion": "2025-11-25"})

    def close(self):
        self.process.stdin.close()
        self.process.wait(PATIENCE)
        self.process.stdout.close()

    def request(self, method, parameters):
        message = {"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters}
        self.process.stdin.write(json.dumps(message).encode() + b"\n")
        self.process.stdin.flush()
        return json.loads(self.process.stdout.readline())["result"]

    def __getattr__(self, tool):
        def call(**arguments):
            result = self.request("tools/call", {"name": tool, "arguments": arguments})
            self.test.assertFalse(result.get("isError"), result["content"][0]["text"])
            return result["structuredContent"]

        return call

    def fails(self, tool, part, **arguments):
        result = self.request("tools/call", {"name": tool, "arguments": arguments})
        message = result["content"][0]["text"]
        self.test.assertTrue(result.get("isError"), message)
        self.test.assertIn(part, message)
        return message


class DesktopCase(Case):
    def setUp(self):
        super().setUp()
        self.tools = Tools(self)
        self.log = self.folder / "events.log"

    def start_orders(self):
        return self.tools.start(program=native(ORDERS), arguments=[native(self.log)])

    def open_dialog(self, **api):
        self.tools.clickControl(window="Orders", name="Add...", **api)
        self.tools.waitForControl(window="Add order", name="OK", **api)

    def events(self):
        return self.log.read_text("utf-8").splitlines() if self.log.exists() else []

    def expect_events(self, *expected):
        until(f"the program has noted {expected}", lambda: len(self.events()) >= len(expected))
        self.assertEqual(self.events(), list(expected))


class Programs(DesktopCase):
    def test_window_is_moved_minimized_maximized_and_closed(self):
        started = self.start_orders()
        window = {"windowId": started["window"]["id"]}
        self.assertEqual((started["window"]["title"], started["window"]["active"]), ("Orders", True))
        self.assertEqual(started["window"]["processId"], started["processId"])

        place = {"x": 120, "y": 90, "width": 500, "height": 400}
        self.assertLessEqual(place.items(), self.tools.moveWindow(**window, **place).items())
        self.assertGreater(self.tools.setWindowState(**window, state="maximized")["width"], 500)
        self.assertTrue(self.tools.setWindowState(**window, state="minimized")["minimized"])
        self.tools.fails("screenshot", "is not shown", **window, timeoutSeconds=1)
        self.tools.fails("snapshot", "is minimized", **window, timeoutSeconds=1)
        self.assertLessEqual(place.items(), self.tools.setWindowState(**window, state="normal").items())

        self.tools.closeWindow(**window)
        self.assertEqual(self.tools.windows(window="Orders", windowClass="#32770")["windows"], [])

    def test_modal_dialog_keeps_input_from_its_owner(self):
        self.start_orders()
        self.open_dialog()
        for tool, arguments in ("type", {"text": "a"}), ("clickControl", {"name": "Save..."}), ("closeWindow", {}):
            self.tools.fails(tool, "has the open dialog `Add order`", window="Orders", timeoutSeconds=1, **arguments)
        self.tools.closeWindow(window="Orders", force=True)
        self.tools.waitForWindow(window="Add order", gone=True)

    def test_display_and_programs_belong_to_one_job_until_it_is_killed(self):
        first = self.start_orders()["window"]["id"]
        other = Tools(self)
        other.fails("activateWindow", "another job uses the display", windowId=first, timeoutSeconds=1)
        self.assertEqual(other.readControl(windowId=first, id=104)["text"], "Nothing is saved")

        self.tools.process.kill()
        other.waitForWindow(windowId=first, gone=True)
        second = other.start(program=native(ORDERS))
        other.stop(processId=second["processId"])
        other.waitForWindow(windowId=second["window"]["id"], gone=True)

    def test_keys_do_not_follow_the_focus_to_another_program(self):
        first = self.start_orders()["window"]["id"]
        second = self.tools.start(program=native(ORDERS))["window"]["id"]
        self.tools.fails("type", "2 windows match", window="Orders", text="a")
        self.tools.fails("screenshot", "covers", windowId=first, timeoutSeconds=1)
        self.assertTrue(self.tools.activateWindow(windowId=first)["active"])

        self.tools.setWindowState(windowId=first, state="minimized")
        self.tools.setWindowState(windowId=second, state="maximized")
        self.tools.fails("type", "has the focus instead of", text="a", timeoutSeconds=1)

    def test_argument_of_a_batch_file_is_no_command(self):
        script = self.folder / "open orders.cmd"
        script.write_text(f'@"{native(ORDERS)}" events.log %1 %2 %3\r\n', newline="")
        arguments = ["a&echo>made.txt", "b|c d", "^e"]
        started = self.tools.start(program=native(script), arguments=arguments, folder=native(self.folder))
        self.expect_events(*(f"argument {argument}" for argument in arguments))
        self.tools.stop(processId=started["processId"])
        self.tools.waitForWindow(windowId=started["window"]["id"], gone=True)

        arguments = ['"&echo>made.txt&"', "%OS%"]
        self.tools.start(program=native(script), arguments=arguments, folder=native(self.folder))
        self.assertNotIn("Windows_NT", self.log.read_text("utf-8"))
        self.tools.fails("start", "cannot start", program=native(script), arguments=["a\necho>made.txt"])
        self.assertFalse((self.folder / "made.txt").exists())

    def test_failed_start_names_its_cause(self):
        self.tools.fails("start", "no-such-program", program="no-such-program")
        self.tools.fails("start", "exit code 3", program="cmd", arguments=["/c", "exit 3"])


class MouseAndScreen(DesktopCase):
    def test_program_receives_clicks_drags_and_the_wheel(self):
        window = self.start_orders()["window"]
        y = window["height"] - 20
        self.tools.click(window="Orders", x=20, y=y, modifiers=["Shift"])
        self.assertEqual(self.tools.mousePosition(), {"x": window["x"] + 20, "y": window["y"] + y})
        self.tools.click(window="Orders", x=60, y=y, count=2)
        self.tools.click(window="Orders", x=100, y=y, button="right")
        self.tools.drag(window="Orders", x=140, y=y, toX=180, toY=y)
        self.tools.scroll(window="Orders", x=20, y=y, down=2)
        self.expect_events(
            *[f"down 20 {y} shift=1", f"up 20 {y}"],
            *[f"down 60 {y} shift=0", f"up 60 {y}", f"double 60 {y}", f"up 60 {y}"],
            *[f"right 100 {y}", f"down 140 {y} shift=0", f"up 180 {y}", "wheel -120", "wheel -120"],
        )

    def test_picture_of_a_button_is_found_and_clicked(self):
        self.start_orders()
        self.tools.selectInControl(type="tab", position=0)
        button = self.tools.waitForControl(name="Add...")["control"]
        area = {side: button[side] for side in ("x", "y", "width", "height")}
        image = self.folder / "button.png"

        def is_painted():
            self.tools.screenshot(window="Orders", area=area, path=native(image))
            content = image.read_bytes()
            self.assertEqual(struct.unpack(">II", content[16:24]), (area["width"], area["height"]))
            return len(set(zlib.decompressobj().decompress(content[content.index(b"IDAT") + 4 :]))) > 8

        until("the button is painted", is_painted)
        matches = self.tools.wait(window="Orders", image=native(image))["matches"]
        self.assertEqual([match["area"] for match in matches], [area])
        self.assertEqual(self.tools.find(window="Orders", image=native(image))["matches"], matches)
        self.tools.click(image=native(image))
        self.tools.waitForWindow(window="Add order")

    def test_clipboard_passes_text_to_and_from_a_program(self):
        self.start_orders()
        self.open_dialog()
        self.tools.writeClipboard(text=TEXT)
        self.tools.press(window="Add order", key="Control+v")
        until("it is pasted", lambda: self.tools.readControl(id=200)["text"] == TEXT)

        self.tools.writeClipboard(text="")
        self.assertEqual(self.tools.readClipboard()["text"], "")
        for key in "Home", "Delete", "Shift+End", "Control+c":
            self.tools.press(key=key)
        until("it is copied", lambda: self.tools.readClipboard()["text"] == TEXT[1:])
        self.tools.fails("writeClipboard", "NUL", text="a\0b")

        self.tools.release()
        self.assertEqual(self.tools.readClipboard()["text"], "")

    def test_clipboard_belongs_to_the_job_with_the_display(self):
        earlier = Tools(self)
        earlier.writeClipboard(text="earlier")
        self.tools.fails("writeClipboard", "another job uses the display", text="later", timeoutSeconds=1)
        earlier.release()
        self.assertEqual(self.tools.readClipboard()["text"], "")

        self.tools.writeClipboard(text="later")
        earlier.close()
        self.assertEqual(self.tools.readClipboard()["text"], "later")
        self.tools.release()

        write = {"call": "desktop.writeClipboard", "with": {"text": "top\nsecret"}}
        self.assertEqual(self.result(write, {"call": "desktop.readClipboard"}), {"text": "top\nsecret"})
        self.assertEqual(self.tools.readClipboard()["text"], "")

    def test_text_of_a_killed_server_reaches_no_later_job(self):
        killed = Tools(self)
        killed.writeClipboard(text="secret")
        read = {"call": "desktop.readClipboard"}
        self.tools.fails("readClipboard", "another job uses the display", timeoutSeconds=1)
        killed.process.kill()
        killed.process.wait(PATIENCE)
        self.assertEqual(self.result(read), {"text": ""})

    def abandon_text(self):
        killed = Tools(self)
        killed.writeClipboard(text="secret")
        killed.process.kill()
        killed.process.wait(PATIENCE)

    def test_text_of_a_killed_server_reaches_no_other_session(self):
        self.abandon_text()
        self.assertEqual(self.tools.readClipboard()["text"], "")

    def test_open_session_cannot_paste_the_text_of_a_killed_server(self):
        self.abandon_text()
        self.start_orders()
        self.open_dialog()
        for key in "Control+v", "x":
            self.tools.press(window="Add order", key=key)
        until("the key arrives", lambda: self.tools.readControl(id=200)["text"].endswith("x"))
        self.assertEqual(self.tools.readControl(id=200)["text"], "x")

    def test_clipboard_has_the_line_ends_of_windows(self):
        self.tools.writeClipboard(text="a\nb\r\nc")
        code = """if True:
            from ctypes import c_void_p, c_wchar_p, windll
            windll.user32.GetClipboardData.restype = c_void_p
            windll.kernel32.GlobalLock.restype = c_wchar_p
            while not windll.user32.OpenClipboard(None): pass
            print(repr(windll.kernel32.GlobalLock(c_void_p(windll.user32.GetClipboardData(13)))))
            windll.user32.CloseClipboard()
        """
        self.assertEqual(self.result(script("python", code)).strip(), repr("a\r\nb\r\nc"))
        self.assertEqual(self.tools.readClipboard()["text"], "a\nb\nc")


class ControlTests:
    """What both implementations must do."""

    def test_dialog_is_filled_and_read(self):
        self.start_orders()
        self.open_dialog(api=self.api)
        tools, at = self.tools, {"window": "Add order", "api": self.api}
        typed = tools.typeInControl(**at, type="edit", name="customer", text=TEXT)
        self.assertEqual((typed["api"], typed["verified"]), (self.api, True))
        tools.typeInControl(**at, id=201, text=2, clear=False)
        self.assertEqual(tools.selectInControl(**at, type="comboBox", option="österreich")["position"], 1)
        tools.checkControl(**at, name="Paid & checked")
        tools.checkControl(**at, name="Paid & checked")
        tools.checkControl(**at, name="Courier")

        self.assertEqual(tools.readControl(**at, id=200)["text"], TEXT)
        self.assertEqual([tools.readControl(**at, id=id)["checked"] for id in (204, 205, 206)], [True, False, True])
        country = tools.readControl(**at, type="comboBox")
        self.assertEqual(country["options"], ["France", "Österreich", "Congo", "Congo"])
        self.assertEqual((country["text"], country["selected"]), ("Österreich", ["Österreich"]))

        tools.clickControl(**at, name="OK")
        until("the row is added", lambda: f"added {TEXT};12;Österreich;paid pin= courier=1" in self.events())
        self.assertIn("country 1", self.events())

    def test_line_break_does_not_submit_the_form(self) -> None:
        self.tools.start(program=native(ORDERS), arguments=["--address"])
        at = {"window": "Address", "id": 300, "api": self.api}
        for text, clear in ("old\ntext", True), ("Street 1\nHouse B", True), ("\nKöln", False):
            self.tools.typeInControl(**at, text=text, clear=clear)
        self.assertEqual(self.tools.readControl(**at)["text"], "Street 1\nHouse B\nKöln")

    def test_password_is_typed_and_never_returned(self):
        self.start_orders()
        self.open_dialog(api=self.api)
        at = {"window": "Add order", "api": self.api}
        typed = self.tools.typeInControl(**at, type="edit", name="PIN", text="s3cret")
        read = self.tools.readControl(**at, id=203)
        self.assertEqual((typed["verified"], read["text"], read["control"]["password"]), (False, None, True))
        self.assertNotIn("s3cret", json.dumps([typed, read, self.tools.snapshot(**at)]))

        self.tools.clickControl(**at, name="OK")
        self.expect_events("added ;1;;open pin=s3cret courier=0")

    def test_each_selector_of_a_snapshot_finds_its_control(self):
        self.start_orders()
        self.open_dialog(api=self.api)
        for window in "Orders", "Add order":
            snapshot = self.tools.snapshot(window=window, api=self.api)
            self.assertGreater(snapshot["count"], 8)
            for control in snapshot["controls"]:
                del control["depth"]
                found = self.tools.findControls(window=window, selector=control["selector"])
                self.assertEqual((found["api"], found["controls"]), (self.api, [control]))

        page = self.tools.snapshot(window="Add order", api=self.api, offset=1, limit=2)
        self.assertEqual((len(page["controls"]), page["more"]), (2, True))

    def test_option_is_added_to_a_selection(self):
        program = self.folder / "list.exe"
        subprocess.run([f"{COMPILERS}gcc", HERE / "list.c", "-mwindows", "-o", program], check=True)
        self.tools.start(program=native(program))
        at = {"window": "Units", "type": "list", "api": self.api}
        for option, add, expected in [("kW", True, ["kW"]), ("MW", True, ["kW", "MW"]), ("MW", False, ["MW"])]:
            self.tools.selectInControl(**at, option=option, add=add)
            self.assertEqual(self.tools.readControl(**at)["selected"], expected)

    def test_selection_reaches_the_program(self):
        self.start_orders()
        self.open_dialog(api=self.api)
        self.tools.clickControl(name="OK", api=self.api)
        tools, at = self.tools, {"window": "Orders", "api": self.api}
        tools.fails("clickControl", "is disabled", **at, name="Remove", timeoutSeconds=3)

        tools.selectInControl(**at, type="tab", option="Geprüft")
        tools.selectInControl(**at, type="list", position=0)
        self.assertEqual(tools.readControl(**at, type="list")["selected"], [";1;;open"])
        tools.waitForControl(**at, name="Remove", state="enabled")
        tools.clickControl(**at, name="Remove")
        until("the row is removed", lambda: tools.readControl(**at, type="list")["options"] == [])
        self.assertIn("tab 1", self.events())


class Win32Controls(ControlTests, DesktopCase):
    api = "win32"

    def test_doubtful_action_is_refused(self):
        self.start_orders()
        fails = self.tools.fails
        fails("clickControl", "is covered", name="Covered", timeoutSeconds=1)
        self.open_dialog()

        message = fails("typeInControl", "4 controls match", type="edit", text="a")
        self.assertIn("`type=edit id=200`, `type=edit id=201`", message)
        fails("clickControl", "no control matches", name="Can", timeoutSeconds=1)
        fails("typeInControl", "read-only", type="edit", name="Clerk", text="a")
        fails("typeInControl", "could leave the field", id=200, text="a\nb")
        self.assertNotIn("xyz", fails("typeInControl", "another text", id=201, text="xyz", timeoutSeconds=5).lower())
        fails("selectInControl", "give `position`", id=202, option="Congo")
        fails("selectInControl", "`France`, `Österreich`", id=202, option="Fran", timeoutSeconds=1)
        fails("selectInControl", "remove `add`", id=202, position=0, add=True)
        fails("selectInControl", "tells no options", id=200, position=0)
        fails("checkControl", "no check box", name="OK")
        fails("checkControl", "cannot be cleared", name="Post", checked=False)
        self.assertEqual(self.events(), [])

    def test_dialog_of_the_previous_field_is_named(self) -> None:
        self.tools.start(program=native(ORDERS), arguments=["--address"])
        self.tools.typeInControl(window="Address", id=301, text="999")
        self.tools.fails("typeInControl", "Wrong floor", window="Address", id=300, text="a", timeoutSeconds=8)

    def test_started_python_keeps_the_encoding_of_its_files(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, PYTHONUTF8="1"))
        code = "import pathlib, sys; pathlib.Path(sys.argv[1]).write_text(str(sys.flags.utf8_mode))"
        Tools(self).start(program=native(Path(PYTHON)), arguments=["-c", code, native(self.log)], wait=False)
        self.expect_events("0")

    def test_field_is_named_after_the_label_beside_it(self):
        self.start_orders()
        fields = self.tools.findControls(type="edit")["controls"]
        self.assertEqual({field["id"]: field["name"] for field in fields}, {"109": "User:", "110": "Password:"})

    def test_keys_and_unicode_characters_keep_their_order(self):
        self.start_orders()
        self.open_dialog()
        text = "".join(map(chr, range(32, 127))) + "^a ëe"
        self.tools.typeInControl(id=200, text=text)
        self.assertEqual(self.tools.readControl(id=200)["text"], text)

    def test_partial_content_is_refused(self):
        self.start_orders()
        self.tools.fails("readControl", "`api: uia`", type="statusBar")
        self.tools.fails("readControl", "`checked` is unknown", name="Drawn")
        self.assertEqual(self.tools.readControl(name="Add...")["text"], "Add...")

    def test_wait_for_a_control_ends_when_its_window_closes(self):
        self.start_orders()
        self.open_dialog()
        at = {"windowId": self.tools.waitForWindow(window="Add order")["id"], "name": "Cancel"}
        self.tools.fails("waitForControl", "still shown", **at, state="gone", timeoutSeconds=1)
        self.tools.clickControl(**at)
        self.tools.waitForControl(**at, state="gone")
        self.assertFalse(self.tools.waitForControl(window="Orders", name="Nothing", state="gone")["wasShown"])

    @unittest.skipUnless(HAS_WINE, "Windows has UI Automation")
    def test_missing_ui_automation_is_an_error(self):
        self.start_orders()
        self.tools.fails("snapshot", "UI Automation", api="uia", timeoutSeconds=1)

    @only_under_wine
    def test_notepad_replaces_and_saves_a_text(self):
        tools, file = self.tools, self.folder / "note.txt"
        editor = {"windowId": tools.start(program="notepad")["window"]["id"]}
        tools.type(text="Dear NAME,\n")
        tools.typeInControl(type="edit", text="NAME has paid.\nThanks", clear=False)
        tools.press(key="Control+Home")
        tools.press(key="Control+h")

        tools.typeInControl(window="Replace", name="Find what", text="NAME")
        tools.typeInControl(window="Replace", selector="type=edit index=1", text="Ada")
        # "Replace All" crashes the Notepad of Wine 10.
        tools.clickControl(window="Replace", name="Find Next")
        tools.clickControl(window="Replace", type="button", name="Replace")
        expected = "Dear Ada,\nNAME has paid.\nThanks"
        until("it is replaced", lambda: tools.readControl(**editor, type="edit")["text"] == expected)
        tools.closeWindow(window="Replace")

        tools.press(**editor, key="Control+s")
        tools.typeInControl(window="Save As", type="edit", name="File name", text="other")
        tools.typeInControl(window="Save As", type="comboBox", name="File name", text=native(file))
        tools.clickControl(window="Save As", name="Save")
        tools.waitForWindow(**editor, window="note.txt")
        self.assertEqual(file.read_text("utf-8-sig"), expected)


@only_on_windows
class AutomationControls(ControlTests, DesktopCase):
    api = "uia"


class MissingDesktop(DesktopCase):
    def reason(self, command):
        servers = self.json_of(run(command))["servers"]
        return next(server["reason"] for server in servers if server["name"] == "desktop")

    def test_other_desktop_with_the_input_is_named(self):
        self.start_orders()
        listing = [*windows("fleet-tools"), "list", "-o", "json"]
        with subprocess.Popen([*WINE, ORDERS, "--switch"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as curtain:
            self.assertEqual(curtain.stdout.readline().strip(), b"switched")
            self.assertIsNone(self.reason(listing))
            for tool, arguments in ("type", {"text": "a"}), ("screenshot", {}), ("snapshot", {}), ("readClipboard", {}):
                self.tools.fails(tool, "the desktop `Curtain` has the input", **arguments)

        self.tools.snapshot()

    def test_window_station_without_a_screen_is_named(self):
        listing = f'"{native(windows("fleet-tools")[-1])}" list -o json'
        self.assertIn("outside the interactive window station", self.reason([*WINE, ORDERS, "--station", listing]))


class Workflow(Case):
    def test_rows_of_a_workbook_are_typed_read_back_and_saved(self):
        rows = [("Zoë & Søn", 12, "Österreich", True), ('東京 "KK"', 3, "France", False), ("Ada", 45, "France", True)]
        workbook, target = self.folder / "orders.xlsx", self.folder / "orders.txt"
        columns = ["Customer", "Quantity", "Country", "Paid"]
        Tools(self, "sheet").write(path=native(workbook), rows=[dict(zip(columns, row, strict=True)) for row in rows])

        paths = {"workbook": native(workbook), "program": native(ORDERS), "target": native(target)}
        command = [*windows("fleetctl"), "run", native(HERE / "rows.yaml"), "--input", json.dumps(paths), "-o", "json"]
        result = self.json_of(run(command, cwd=self.folder))

        expected = ["Zoë & Søn;12;Österreich;paid", '東京 "KK";3;France;open', "Ada;45;France;paid"]
        self.assertEqual(result, {"shown": expected})
        self.assertEqual(target.read_text("utf-8").splitlines(), expected)
