"""Checks `selection.py` on this repository. `.ci/lint` runs it."""

import unittest
from typing import ClassVar

import selection
from selection import Selection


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
        paths = ["new/file", "crates/ops/removed/src/lib.rs", "docs-old/a.md", "Cargo.lock", ".ci/run", "proto/a.proto"]
        for path in paths:
            self.assertEqual(self.select(path).filterset(), "all()", path)

    def test_foundation_selects_its_users_and_all_suites(self) -> None:
        selected = self.select("crates/base/core/src/lib.rs")
        self.assertLessEqual({"fleet-core", "fleet-node", "fleet-ui", "fleetd"}, selected.crates)
        self.assertEqual(selected.suites, set(self.project.suites))
        self.assertTrue(selected.has_simulation)

    def test_area_selects_its_users_and_its_suites(self) -> None:
        selected = self.select("crates/ops/backup/src/lib.rs")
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

    def test_areas_name_existing_folders_and_suites(self) -> None:
        for folder, suites in selection.AREAS.items():
            self.assertTrue(any(selection.is_within(crate.folder, folder) for crate in self.project.crates), folder)
            self.assertLessEqual(set(suites.split()), set(self.project.suites), folder)


if __name__ == "__main__":
    unittest.main()
