//! The paths of the web UI. Servers and relays use them to tell pages from other routes.

/// The overview.
pub const HOME: &str = "/";
/// The form that ends a session.
pub const SIGN_OUT: &str = "/ui/do/logout";

/// The first segments of all other pages.
pub const SECTIONS: &[&str] = &[
    "alerts",
    "approvals",
    "audit",
    "backups",
    "configuration",
    "connections",
    "contracts",
    "dead-letters",
    "designer",
    "diagnostics",
    "folder",
    "graph",
    "incidents",
    "jobs",
    "keys",
    "logs",
    "monitoring",
    "maintenance",
    "nodes",
    "queues",
    "schedules",
    "secrets",
    "services",
    "settings",
    "sites",
    "state",
    "triggers",
    "ui",
    "users",
    "variables",
    "workflows",
];

/// Whether `path` belongs to the web UI.
pub fn is_page(path: &str) -> bool {
    let section = path.strip_prefix('/').and_then(|rest| rest.split('/').next());
    path == HOME || section.is_some_and(|section| SECTIONS.contains(&section))
}

/// Whether `address`, a path with an optional query, leads to a page of this server. So a redirect to it is safe.
pub fn is_own_address(address: &str) -> bool {
    let path = address.split(['?', '#']).next().unwrap_or_default();
    let leaves = |segment: &str| segment.to_ascii_lowercase().replace("%2e", ".") == "..";
    address.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\')
        && is_page(path)
        && !path.split('/').any(leaves)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_stay_on_the_pages() {
        for address in ["/", "/?site=a", "/jobs", "/jobs/1?tab=logs#end", "/ui/parts"] {
            assert!(is_own_address(address), "{address}");
        }
        let others =
            ["", "//other.example", "https://other.example", "/\\other.example", "/hooks/a", "/jobsx", "/jobs\r\n"];
        for address in others.into_iter().chain(["/jobs/../hooks/a", "/jobs/%2E%2e/hooks/a"]) {
            assert!(!is_own_address(address), "{address}");
        }
    }
}
