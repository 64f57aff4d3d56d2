"""Google Sheets."""

from case import CELL_TEXTS, ConnectorCase
from discovery import google_error
from mock_google import TITLE, Formula, Sheets
from service import FOREIGN, HANG_UP, Reply


class SheetsTest(ConnectorCase):
    common = {"spreadsheet": "book"}

    def setUp(self):
        super().setUp()
        self.sheets = self.start(Sheets())
        self.sheets.grid = [["id", "name", "paid"], [7, "Ada", False], [], ["007", "Bob"], [0, "", True]]
        self.settings = self.sheets.settings

    def test_rows_are_objects_with_their_numbers(self):
        rows = [
            {"id": 7, "name": "Ada", "paid": False},
            {"id": "007", "name": "Bob", "paid": None},
            {"id": 0, "name": None, "paid": True},
        ]
        self.assert_has(self.call("google.sheets.read"), sheet=TITLE, rows=rows, rowNumbers=[2, 4, 5], count=3)

        self.sheets.grid.insert(0, ["Report"])
        result = self.call("google.sheets.read", sheet=TITLE, firstRow=2, offset=1, limit=1)
        self.assert_has(result, rows=rows[1:2], rowNumbers=[5], count=1, total=3)
        self.assert_has(self.call("google.sheets.read", firstRow=2, formatted=True)["rows"][0], id="7")

    def test_repeated_and_blank_headers_lose_no_cell(self):
        self.sheets.grid = [["a", "a", "", " a_2 ", 2025], [1, 2, 3, 4, 5, 6]]
        row = {"a": 1, "a_3": 2, "column3": 3, "a_2": 4, "2025": 5, "column6": 6}
        self.assert_has(self.call("google.sheets.read"), columns=list(row), rows=[row])

        self.call("google.sheets.append", rows=[{"a_2": "x", "a_3": "y"}])
        self.assertEqual(self.sheets.grid[2], ["", "y", "", "x", ""])

    def test_appended_text_stays_text(self):
        values = [*CELL_TEXTS, 0.1 + 0.2, False, 12345678901234567, {"formula": "=A2"}]
        rows = [{"name": value} for value in values]
        self.assert_has(self.call("google.sheets.append", rows=rows, formulas=["name"]), count=14)
        cells = [*CELL_TEXTS, 0.1 + 0.2, False, "12345678901234567", Formula("=A2")]
        self.assertEqual(self.sheets.grid[5:], [["", cell, ""] for cell in cells])

    def test_data_cannot_become_a_formula(self) -> None:
        rows = [{"id": 7, "name": {"formula": "=1+1"}}]
        self.fails("formula in the column `name`", "google.sheets.append", rows=rows)
        for operation in ["google.sheets.update", "google.sheets.upsert"]:
            self.fails("formula in the column `name`", operation, key="id", rows=rows, formulas=["paid"])
        self.assertEqual(self.sheets.requests, [])

    def test_foreign_response_is_neither_an_empty_sheet_nor_a_change(self) -> None:
        for reply in [FOREIGN, Reply(headers={"Content-Type": "application/json"})]:
            self.sheets.inject(reply, at="/values/")
            self.fails("not from Google", "google.sheets.upsert", key="id", rows=[{"id": 7}])
            self.sheets.inject(reply, at="POST")
            self.assertIn("/lost", self.fails("not from Google", "google.sheets.append", rows=[{"id": 1}])["type"])

    def test_formula_that_gives_the_value_stays(self) -> None:
        self.sheets.grid = [["id", "a", "b"], [1, Formula("=C2", 5), 5]]
        result = self.call("google.sheets.update", key="id", rows=[{"id": 1, "a": 5, "b": 6}])
        self.assertEqual(result, {"sheet": TITLE, "count": 1})
        self.assertEqual(self.sheets.grid[1], [1, Formula("=C2", 5), 6])

    def test_numeric_header_has_its_displayed_name(self) -> None:
        self.sheets.grid = [["id", 0.19], [1, 2]]
        self.sheets.displayed = {0.19: "19%"}
        self.call("google.sheets.update", key="id", rows=[{"id": 1, "19%": 3}])
        self.assert_has(self.call("google.sheets.read"), rows=[{"id": 1, "19%": 3}])

    def test_empty_sheet_gets_a_header(self):
        for operation, arguments in [("google.sheets.append", {}), ("google.sheets.upsert", {"key": "z"})]:
            self.sheets.grid = []
            self.assert_has(self.call(operation, rows=[], **arguments), count=0)
            self.assert_has(self.call("google.sheets.read"), columns=[], rows=[], total=0)
            self.call(operation, rows=[{"z": 1}, {"a": 2, "z": 3}], **arguments)
            self.assertEqual(self.sheets.grid, [["z", "a"], [1, ""], [3, 2]])

    def test_update_writes_only_changed_cells(self):
        name = Formula("=D3", "Ada")
        self.sheets.grid[1][1] = name
        self.sheets.grid.insert(0, ["Report"])
        rows = [{"id": "7", "name": "Ada", "paid": True}, {"id": "007", "name": None}, {"id": 0, "name": "=1"}]
        self.assert_has(self.call("google.sheets.update", firstRow=2, key="id", rows=rows), count=3)
        self.assertEqual(self.sheets.grid[2:], [[7, name, True], [], ["007", ""], [0, "=1", True]])

    def test_upsert_after_a_lost_one_adds_no_second_row(self):
        rows = [{"id": 8, "name": "Eve"}, {"id": "007", "paid": False}]
        self.sheets.inject(HANG_UP, at="POST")
        self.fails("/lost", "google.sheets.upsert", key="id", rows=rows)

        self.assert_has(self.call("google.sheets.upsert", key="id", rows=[*rows, {"id": 9}]), updated=2, appended=1)
        self.assertEqual(self.sheets.grid[3:], [["007", "Bob", False], [0, "", True], [8, "Eve", ""], [9, "", ""]])

    def test_conflicting_edit_is_an_error(self):
        cases = [
            ("update", 7, lambda grid: [grid[0], grid[2], grid[1]], True),
            ("update", 7, lambda grid: [[key, "new", name] for key, name in grid], True),
            ("upsert", 9, lambda grid: [*grid, [9, "Twin"]], True),
            ("upsert", 9, lambda grid: [*grid, [10, "Other"]], False),
            ("update", 7, lambda grid: [*grid, [10, "Other"]], False),
        ]
        for operation, key, edit, conflicts in cases:
            self.sheets.grid = [["id", "name"], [7, "Ada"], [8, "Bob"]]
            self.sheets.concurrent_edit = edit
            arguments = {"key": "id", "rows": [{"id": key, "name": "Eve"}]}
            if conflicts:
                self.fails(f'keys ["{key}"]', f"google.sheets.{operation}", **arguments)
            else:
                self.call(f"google.sheets.{operation}", **arguments)

    def test_concurrent_first_rows_are_an_error(self):
        self.sheets.grid = []
        self.call("google.sheets.append", rows=[{"name": "Bob"}])

        self.sheets.grid = []
        self.sheets.concurrent_edit = lambda _: [["phone"], [555]]
        self.fails("the new header", "google.sheets.append", rows=[{"name": "Bob"}])

    def test_other_spellings_of_a_value_change_nothing(self):
        self.sheets.grid = [["id", "rate"], [42, 0.0525], [7, 0.0525]]
        self.sheets.displayed = {42: "0042", 0.0525: "5.250%"}
        for rows in [self.call("google.sheets.read", formatted=True)["rows"], [{"id": 7.0}]]:
            self.assert_has(self.call("google.sheets.upsert", key="id", rows=rows), appended=0)
            self.assertEqual(self.sheets.grid[1:], [[42, 0.0525], [7, 0.0525]])

        self.call("google.sheets.update", key="id", rows=[{"id": "0042", "rate": 1}])
        self.assertEqual(self.sheets.grid[1], [42, 1])

    def test_text_of_a_rounded_number_is_refused(self):
        self.sheets.grid = [["id", "rate"], [7, 0.0525]]
        self.sheets.displayed = {0.0525: "5%"}
        for operation in ["google.sheets.update", "google.sheets.upsert"]:
            self.fails('displays 0.0525 as "5%"', operation, key="id", rows=[{"id": 7, "rate": "5%"}])
        self.assertEqual({request.method for request in self.sheets.requests}, {"GET"})

    def test_key_that_another_row_displays_is_ambiguous(self):
        self.sheets.grid = [["id", "name"], [7, "a"], ["007", "z"]]
        self.sheets.displayed = {7: "007"}
        self.fails("occur more than once", "google.sheets.update", key="id", rows=[{"id": "007", "name": "a"}])

    def test_mistakes_change_nothing(self):
        self.sheets.grid.append([0, "Twin"])
        self.fails('lacks the columns ["Name"]', "google.sheets.append", rows=[{"id": 1}, {"Name": "a"}])
        self.fails("/validation", "google.sheets.append", rows=[{"id": [1]}])
        self.fails(TITLE, "google.sheets.append", sheet="Missing", rows=[{"id": 1}])
        self.fails("row 3 is empty", "google.sheets.append", firstRow=3, rows=[{"id": 1}])
        self.fails('lacks the keys ["8"]', "google.sheets.update", key="id", rows=[{"id": 7, "name": "a"}, {"id": 8}])
        self.fails("more than once", "google.sheets.update", key="id", rows=[{"id": 0, "name": "a"}])
        self.fails("more than once", "google.sheets.upsert", key="id", rows=[{"id": 8}, {"id": "8"}])
        self.fails("needs a value", "google.sheets.upsert", key="id", rows=[{"name": "a"}])
        self.assertEqual({request.method for request in self.sheets.requests}, {"GET"})

    def test_server_error_repeats_a_read_but_no_append(self):
        self.sheets.inject(google_error(500, "backendError"), at="/values/")
        self.sheets.inject(google_error(500, "backendError"), at="POST")
        self.fails("backendError", "google.sheets.append", rows=[{"id": 1}])
        self.assertEqual([request.method for request in self.sheets.requests], ["GET", "GET", "GET", "POST"])
