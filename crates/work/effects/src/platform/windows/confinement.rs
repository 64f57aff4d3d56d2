//! Confines programs with a restricted token ([`fleet_windows::sandbox`]), whose identities follow from their walls.
//!
//! The folders that Fleet makes for a namespace share one identity, because a file keeps its access list when a program moves it,
//! for example from its temporary folder. Every other path has an identity for each right. A token has only those of its walls, so
//! a change of `robot.folders` takes a right away without a change of any list.

use std::io;
use std::path::{Path, PathBuf};

use fleet_core::Digest;
use fleet_tool_api::walls::{Walls, real_path};
use fleet_windows::sandbox::{self, Grant, Identity, Right, Token};

use super::{system_variables, this_executable};
use crate::sandbox::temporary_folder;

/// What a restricted token cannot stop.
const GAPS: [&str; 4] = [
    "read the files that all users of the machine may read",
    "use network shares as the node's account",
    "end the other processes of its sign-in, and read its clipboard and screen",
    "use the node's rights through `browser`, `desktop` and the servers in `robot.tools`, because no tool is confined",
];

/// What confined programs can still do on Windows.
///
/// # Errors
/// If a trial does not prove that this machine confines programs, as under Wine.
pub fn confinement_gaps() -> io::Result<Vec<&'static str>> {
    sandbox::trial(&launcher()?, &system_variables(), &real_path(&temporary_folder())?).map_err(io::Error::other)?;
    Ok(GAPS.to_vec())
}

/// Does nothing. The node checks each path itself, and a token could not read a file that a job has moved into its folder.
pub(crate) fn confine_thread(_: &Walls) -> io::Result<()> {
    Ok(())
}

/// The token for a program within `walls`.
pub(super) fn token_for_program(walls: &Walls) -> io::Result<Token> {
    Token::with(&[grants(walls)?, vec![launcher()?]].concat())
}

/// The grant for this executable, which starts each program.
fn launcher() -> io::Result<Grant> {
    Ok(grant(&real_path(&this_executable())?, Right::Run))
}

fn grants(Walls { write, read, system, closed, own }: &Walls) -> io::Result<Vec<Grant>> {
    let is_in = |path: &Path, folders: &[PathBuf]| folders.iter().any(|folder| is_below(path, folder));
    let mut grants = Vec::new();
    for folder in own {
        // The way to the temporary folder may have a link. No program can change that.
        let (Some(parent), Some(name)) = (folder.parent(), folder.file_name()) else { continue };
        grants.push(Grant { path: real_path(parent)?.join(name), ..grant(&own[0], Right::Write) });
    }
    grants.extend(write.iter().filter(|path| !is_in(path, own)).map(|path| grant(path, Right::Write)));
    // OpenSSH refuses its files to their own user if their lists have a further entry.
    grants.extend(read.iter().filter(|path| !path.ends_with(".ssh")).map(|path| grant(path, Right::Read)));

    // A closed path that is created later would inherit the entry of an installation.
    let is_apart = |path: &Path| !is_in(path, closed) && !closed.iter().any(|closed| is_below(closed, path));
    let installations = system.iter().filter_map(|path| real_path(path).ok()).filter(|path| is_apart(path));
    grants.extend(installations.map(|path| grant(&path, Right::Run)));

    let denied = closed.iter().filter(|path| !is_in(path, write) && !is_in(path, read));
    grants.extend(denied.map(|path| grant(path, Right::Nothing)));
    Ok(grants)
}

/// Whether `path` is `folder` or in it, in any letter case.
fn is_below(path: &Path, folder: &Path) -> bool {
    Path::new(&path.to_string_lossy().to_lowercase()).starts_with(folder.to_string_lossy().to_lowercase())
}

/// The `right` to `path`, for an identity that has no other.
fn grant(path: &Path, right: Right) -> Grant {
    let digest = Digest::of(&[format!("{right:?} ").as_bytes(), path.as_os_str().as_encoded_bytes()].concat());
    let number = digest.0.iter().fold(0, |number, byte| number << 8 | u128::from(*byte));
    Grant { path: path.to_owned(), right, identity: Identity::of(number) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(paths: &[&str]) -> Vec<PathBuf> {
        paths.iter().map(|path| Path::new(r"C:\").join(path)).collect()
    }

    /// The grants of a command of `job` in `namespace`.
    fn grants_of(namespace: &str, job: &str, named: Walls) -> Vec<Grant> {
        let folder = format!(r"data\jobs\{namespace}");
        let scratch = format!(r"scratch\{job}");
        let write = [named.write.clone(), paths(&[&format!(r"{folder}\{job}"), &scratch])].concat();
        grants(&Walls { write, own: paths(&[&folder, &scratch]), ..named }).unwrap()
    }

    #[test]
    fn each_part_of_the_walls_gets_its_right() {
        let named = Walls {
            write: paths(&["inbox"]),
            read: paths(&["rates", r"home\.ssh"]),
            system: paths(&["python", "fleet", r"data\tools"]),
            closed: paths(&["data", r"Fleet\config", "payroll", r"inbox\private"]),
            ..Walls::default()
        };
        let expected = [
            (r"C:\data\jobs\shop", Right::Write),
            (r"C:\scratch\a", Right::Write),
            (r"C:\inbox", Right::Write),
            (r"C:\rates", Right::Read),
            (r"C:\python", Right::Run),
            (r"C:\data", Right::Nothing),
            (r"C:\Fleet\config", Right::Nothing),
            (r"C:\payroll", Right::Nothing),
        ];
        let grants = grants_of("shop", "a", named);
        assert_eq!(
            grants.iter().map(|grant| (grant.path.to_str().unwrap(), grant.right)).collect::<Vec<_>>(),
            expected
        );
    }

    #[test]
    fn namespaces_and_rights_share_no_identity() {
        let identities = |namespace, job, named| -> Vec<_> {
            grants_of(namespace, job, named).into_iter().map(|grant| grant.identity).collect()
        };
        let shop = identities("shop", "a", Walls { write: paths(&["inbox"]), ..Walls::default() });
        let later = identities("shop", "b", Walls { read: paths(&["inbox"]), ..Walls::default() });
        let other = identities("hr", "c", Walls::default());

        assert_eq!([&shop[1], &later[0], &later[1]], [&shop[0]; 3]);
        assert!(!later.contains(&shop[2]), "the right to write has ended");
        assert!(other.iter().all(|identity| !shop.contains(identity)));
    }
}
