"""Checks the selection of tests on this repository. `.ci/lint` runs it."""

import copy
import unittest
from dataclasses import replace
from pathlib import Path
from typing import ClassVar

import pool
import selection
import tools
from selection import Selection
from times import Result


def with_new_version(locked: list[tools.Table], library: str) -> list[tools.Table]:
    return [package | {"version": "99.0.0"} if package["name"] == library else package for package in locked]


class SelectionTest(unittest.TestCase):
    project: ClassVar[selection.Project]

    @classmethod
    def setUpClass(cls) -> None:
        cls.project = selection.read_project([])

    def select(self, path: str) -> Selection:
        total = Selection()
        for _, part in selection.select_for_file(self.project, path):
            total.add(part)
        return total

    def test_unknown_and_global_paths_select_everything(self) -> None:
        paths = ["new/file", "crates/features/removed/src/lib.rs", "docs-old/a.md", "Cargo.toml", ".ci/run"]
        for path in paths:
            self.assertEqual(self.select(path).filterset(), "all()", path)

    def test_foundation_selects_its_users_and_all_suites(self) -> None:
        selected = self.select("crates/base/core/src/lib.rs")
        self.assertLessEqual({"fleet-core", "fleet-node", "fleet-ui", "fleetd"}, selected.crates)
        self.assertEqual(selected.suites, set(self.project.suites))
        self.assertTrue(selected.has_simulation)

    def test_area_selects_its_users_and_its_suites(self) -> None:
        selected = self.select("crates/features/backup/src/lib.rs")
        self.assertLessEqual({"fleet-backup", "fleetd"}, selected.crates)
        self.assertNotIn("fleet-store", selected.crates)
        self.assertIn("operations", selected.suites)
        self.assertNotIn("chaos", selected.suites)
        self.assertFalse(selected.has_simulation)

    def test_crate_for_tests_does_not_select_users_of_its_users(self) -> None:
        selected = self.select("crates/testing/sim/src/lib.rs")
        self.assertIn("fleet-node", selected.crates)
        self.assertNotIn("fleetd", selected.crates)
        self.assertTrue(selected.has_simulation)

    def test_tests_of_a_crate_do_not_select_its_users(self) -> None:
        selected = self.select("crates/cluster/store/tests/crash.rs")
        self.assertIn("fleet-store", selected.crates)
        self.assertNotIn("fleet-node", selected.crates)

    def test_program_selects_the_tests_that_start_it(self) -> None:
        self.assertIn("fleet-import", self.select("crates/bin/fleet-tools/src/main.rs").crates)

    def test_suite_selects_the_suites_that_use_it(self) -> None:
        self.assertLessEqual({"operator", "robots"}, self.select("tests/operator.rs").suites)
        self.assertEqual(self.select("tests/random_bytes.rs").suites, {"random_bytes"})
        self.assertEqual(self.select("tests/harness/wait.rs").suites, set(self.project.suites))

    def test_file_selects_the_sources_that_name_it(self) -> None:
        self.assertLessEqual({"fleet-alerts", "fleetd"}, self.select("config/alerts.yaml").crates)
        self.assertIn("operator", self.select("docs/start/tutorial.md").suites)
        self.assertIn("fleet-effects", self.select("tests/harness/ports.rs").crates)
        self.assertIn("fleet-workflow", self.select("tests/conformance/features/new.feature").crates)

    def test_page_that_no_test_reads_selects_no_suite(self) -> None:
        filterset = self.select("docs/internals/style.md").filterset()
        self.assertEqual(filterset, "binary_id(=fleet::tidy) | package(=fleet-editor) | package(=fleet-manual)")

    def test_filterset_has_every_part(self) -> None:
        selected = Selection(crates={"fleetd"}, suites={"teams", "code"}, has_simulation=True)
        expected = (
            "binary_id(=fleet::tidy) | package(=fleetd) | binary_id(=fleet::sim)"
            " | binary_id(=fleet::system) & test(/^(code|teams)::/)"
        )
        self.assertEqual(selected.filterset(), expected)

    def test_scripts_and_manifests_need_the_linters(self) -> None:
        for path in ["tests/browser/tour.mjs", "crates/node/Cargo.toml", ".github/workflows/ci.yml"]:
            self.assertTrue(selection.needs_lint([path]), path)
        self.assertFalse(selection.needs_lint(["crates/node/src/lib.rs", "README.md"]))

    def test_manifests_name_existing_suites(self) -> None:
        for crate in self.project.crates:
            self.assertLessEqual(set(crate.suites or ()), set(self.project.suites), crate.name)

    def test_proto_selects_the_users_of_the_protocol(self) -> None:
        selected = self.select("proto/a.proto")
        self.assertFalse(selected.is_everything)
        self.assertLessEqual({"fleet-protocol", "fleetd"}, selected.crates)
        self.assertNotIn("fleet-sql", selected.crates)

    def test_lock_file_selects_the_users_of_a_library(self) -> None:
        locked = tools.read_toml(Path("Cargo.lock"))["package"]
        reasons = selection.select_for_lock(self.project, locked, with_new_version(locked, "mysql_common"))
        self.assertEqual([reason for reason, _ in reasons], ["a library of fleet-sql"])


class ToolsTest(unittest.TestCase):
    workspace: ClassVar[tools.Workspace]

    @classmethod
    def setUpClass(cls) -> None:
        cls.workspace = tools.read_workspace()

    def changed_in(self, other: tools.Workspace) -> set[str]:
        return {
            name
            for name, suite in tools.SUITES.items()
            if tools.digest_of(other, suite) != tools.digest_of(self.workspace, suite)
        }

    def test_file_selects_the_tools_that_depend_on_it(self) -> None:
        for path, expected in [
            ("crates/tools/sql/src/new.rs", {"sql"}),
            ("crates/tools/pdf/src/lib.rs", {"pdf", "desktop"}),
            ("crates/base/smtp/src/lib.rs", {"mail"}),
            ("crates/bin/fleet-tools/tests/office/email_poll.rs", {"mail"}),
            ("crates/bin/fleet-tools/tests/client.rs", set(tools.SUITES)),
            ("crates/work/tool-api/src/lib.rs", set(tools.SUITES)),
            (".ci/install", set(tools.SUITES)),
            ("crates/node/src/lib.rs", set()),
            (str(tools.PASSED), set()),
        ]:
            edited = replace(self.workspace, files=self.workspace.files | {path: "edited"})
            self.assertEqual(self.changed_in(edited), expected, path)

    def test_library_selects_the_tools_that_use_it(self) -> None:
        for library, expected in [("mysql_common", {"sql"}), ("tokio", set(tools.SUITES)), ("openraft", set())]:
            updated = replace(self.workspace, locked=with_new_version(self.workspace.locked, library))
            self.assertEqual(self.changed_in(updated), expected, library)

    def test_feature_of_a_library_selects_its_tool(self) -> None:
        manifest = copy.deepcopy(self.workspace.manifest)
        manifest["workspace"]["dependencies"]["russh"]["features"] = []
        self.assertEqual(self.changed_in(replace(self.workspace, manifest=manifest)), {"transfer"})

    def test_suites_name_existing_crates_and_paths(self) -> None:
        for suite in tools.SUITES.values():
            for crate in suite.crates:
                self.assertIsNotNone(self.workspace.folder_of(crate), crate)
            for start in (*tools.COMMON_PATHS, *suite.test_paths(), *suite.other_paths):
                self.assertTrue(any(path.startswith(start) for path in self.workspace.files), start)

    def test_suite_passes_only_with_tests_and_no_failure(self) -> None:
        outcomes = [("office::sql::a", False), ("office::pdf::a", False), ("office::ocr::a", True)]
        results = [Result(1.0, tools.PROGRAM_TESTS, name, has_failed) for name, has_failed in outcomes]
        self.assertEqual(tools.passed_suites(results, []), ["sql"])
        self.assertEqual(tools.passed_suites(results, ["fleet-tools::tools office::sql::other: needs root"]), [])

    def test_each_test_is_in_the_right_pools(self) -> None:
        for name, reason, expected in [
            ("office::sql::a", "", ["core", "all"]),
            ("office::sql::a", "needs PostgreSQL", ["sql", "all"]),
            ("office::sql::a", "slow: needs MySQL", ["all"]),
            ("new_tool::a", "needs its server", ["core", "all"]),
        ]:
            test = pool.Test(tools.PROGRAM_TESTS, name, reason)
            found = [each for each in ["core", "sql", "pdf", "all"] if pool.belongs_to([each], test)]
            self.assertEqual(found, expected, test)


if __name__ == "__main__":
    unittest.main()
