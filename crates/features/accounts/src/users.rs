//! Users who sign in with a password or at a provider. A session is a token of the site: it ends after `access.session-hours`, or when the password changes or
//! the user is disabled.
//!
//! Invariant: the log has only Argon2id digests of passwords.

mod rules;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use argon2::Argon2;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_model::accounts::access;
use fleet_model::accounts::record::{AccessKind, AccessRow};
use fleet_protocol::api_key::Allowed;
use fleet_protocol::pb::v1;
use fleet_protocol::roles::Rights;
use fleet_protocol::scope::Scope;
use fleet_site_access::keeper::TrustKeeper;
use fleet_site_access::{Site, not_found, read_failed};
use fleet_trust::api_key;
use fleet_trust::api_key::Users;
use fleet_trust::caller::PeerIdentity;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use self::rules::{PASSWORD_BYTES_MAX, check_new_password, is_email, is_user_name, stored_name};
use super::provider::Person;
use super::{put, roles, row, rows};

/// Failed attempts before a delay.
const ATTEMPTS_FREE: u32 = 5;
/// The longest delay after failed attempts.
const LOCKED_MAX: Duration = Duration::from_secs(15 * 60);
/// Most names whose failed attempts are counted.
const COUNTED_MAX: usize = 10_000;
/// Passwords that are checked at the same time. Each needs 19 MiB.
static CHECKS: Semaphore = Semaphore::const_new(2);
/// Longest wait for such a check.
const TURN_WITHIN: Duration = Duration::from_secs(2);
/// Characters of passwords, without those that look alike.
const ALPHABET: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
/// Characters of a password: 100 bits.
const PASSWORD_CHARACTERS: usize = 20;
/// The subject of a user who was moved to the provider and has not signed in there yet. No account has it.
const UNCLAIMED: &str = "";

/// A user, in the row with the name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct UserRow {
    role: String,
    #[serde(default)]
    is_disabled: bool,
    salt: [u8; 16],
    digest: [u8; 32],
    /// How often the sessions were ended.
    changes: u32,
    #[serde(default, skip_serializing_if = "Scope::is_unlimited")]
    scope: Scope,
    /// The provider's id of a user without a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
}

impl UserRow {
    fn is_unclaimed(&self) -> bool {
        self.subject.as_deref() == Some(UNCLAIMED)
    }

    /// Removes the password and ends the sessions. The row stays, because its `changes` keep those sessions ended.
    fn move_to_provider(&mut self) {
        if self.subject.is_none() {
            (self.salt, self.digest) = Default::default();
            self.subject = Some(UNCLAIMED.to_owned());
            self.changes += 1;
        }
    }

    fn view(self, name: String, created_ms: u64) -> v1::User {
        let Self { role, is_disabled: disabled, scope, subject, .. } = self;
        v1::User { name, role, disabled, created_ms, scope: Some(scope.into()), uses_provider: subject.is_some() }
    }
}

/// The users of the site, for the checks of sessions.
pub struct SiteUsers(pub Site);

impl Users for SiteUsers {
    fn rights(&self, name: &str, changes: Option<u32>) -> Result<Option<Rights>, Error> {
        let state = self.0.reader()?;
        let user = row::<UserRow>(&state, AccessKind::User, name)?.map(|(_, user)| user);
        let user = user.filter(|user| !user.is_disabled && changes.is_none_or(|changes| user.changes == changes));
        // A role with users is deleted only if both happens at the same time.
        user.map(|user| roles::rights(&state, &user.role).map(|rights| Rights { scope: user.scope, ..rights }))
            .transpose()
            .map_err(|error| {
                Error::new(ErrorKind::PermissionDenied, format!("user `{name}` has no role")).with_source(error)
            })
    }
}

/// Creates or changes a user. `has_provider` says whether people can sign in at an OpenID provider.
///
/// # Errors
/// `InvalidInput` for a wrong name or role, `Conflict` or `NotFound` if the user exists or not.
pub async fn set(site: &Site, request: v1::PutUserRequest, has_provider: bool) -> Result<v1::PutUserResponse, Error> {
    check_move(&request, has_provider)?;
    let v1::PutUserRequest { name, role, disabled, create, reset, scope, use_provider } = request;
    let name = stored_name(name);
    let refused = |message: &str| Error::new(ErrorKind::InvalidInput, format!("set user `{name}`: {message}"));
    let state = site.current_reader().await?;
    if let Some(role) = &role {
        roles::rights(&state, role)?;
    }
    let known = row::<UserRow>(&state, AccessKind::User, &name)?;
    drop(state);
    let mut user = match (&known, create) {
        (Some(_), true) => return Err(Error::new(ErrorKind::Conflict, format!("user `{name}` already exists"))),
        (Some((_, known)), false) => known.clone(),
        (None, false) => return Err(not_found("user", &name)),
        (None, true) if !is_user_name(&name) => {
            return Err(refused("the name must be an email address, or have 1 to 63 of a-z, 0-9, `-`, `_` and `.`"));
        }
        (None, true) => {
            let role = role.clone().ok_or_else(|| refused("a new user needs a role"))?;
            UserRow { role, ..UserRow::default() }
        }
    };
    if use_provider {
        user.move_to_provider();
    } else if reset && user.is_unclaimed() {
        user.subject = None;
    }
    if user.subject.is_some() && (reset || role.is_some() || scope.is_some()) {
        return Err(refused("password, role and scope come from the OpenID provider; you can only disable this user"));
    }
    user.role = role.unwrap_or(user.role);
    if scope.is_some() {
        user.scope = scope.into();
    }
    user.scope.check(&user.role)?;
    user.is_disabled = disabled.unwrap_or(user.is_disabled);
    let mut password = String::new();
    if create || reset {
        password = random_password()?;
        fill(&mut user.salt)?;
        user.digest = digest(password.clone(), user.salt, turn().await?).await?;
    }
    if reset || disabled == Some(true) {
        user.changes += 1;
    }
    put(site, (AccessKind::User, &name), &user, known.as_ref().map(|(row, _)| row)).await?;
    let created_ms = known.map_or_else(|| SystemClock.now().0, |(row, _)| row.created_at.0);
    Ok(v1::PutUserResponse { user: Some(user.view(name, created_ms)), password })
}

/// Refuses a move to the provider after which the user could not sign in.
fn check_move(request: &v1::PutUserRequest, has_provider: bool) -> Result<(), Error> {
    let (kind, reason, next_step) = if !request.use_provider {
        return Ok(());
    } else if !is_email(&stored_name(request.name.clone())) {
        let next_step = "Disable this user. The person gets another one by signing in at the provider.";
        (ErrorKind::InvalidInput, "the name is no email address", next_step)
    } else if !has_provider {
        let next_step = "Add the section `oidc` to the settings of every node of the site.";
        (ErrorKind::FailedPrecondition, "the site's leader has none", next_step)
    } else {
        return Ok(());
    };
    let message = format!("cannot move user `{}` to the OpenID provider: {reason}", request.name);
    Err(Error::new(kind, message).with_next_step(next_step))
}

/// The users by name.
///
/// # Errors
/// If this node does not lead or the store failed.
pub async fn list(site: &Site) -> Result<v1::ListUsersResponse, Error> {
    let users = rows::<UserRow>(&site.current_reader().await?, AccessKind::User)?.into_iter();
    Ok(v1::ListUsersResponse { users: users.map(|(name, row, user)| user.view(name, row.created_at.0)).collect() })
}

/// Whether this node's copy of the state has no user.
pub fn are_absent(site: &Site) -> Result<bool, Error> {
    Ok(access::rows(&site.reader()?, AccessKind::User, 1).map_err(read_failed)?.is_empty())
}

/// Creates a session for a `person` whom the provider has confirmed. The user gets the current role and scope.
///
/// # Errors
/// `PermissionDenied` if the user is disabled, has a password, or belongs to another account.
pub async fn admit(
    site: &Site,
    keeper: &TrustKeeper,
    person: Person,
    lasts: Duration,
) -> Result<v1::LogInResponse, Error> {
    let Person { name, subject, role, scope } = person;
    let state = site.current_reader().await?;
    roles::rights(&state, &role)?;
    let (known, user) = row::<UserRow>(&state, AccessKind::User, &name)?.unzip();
    // The name changes with the email address.
    let users = rows::<UserRow>(&state, AccessKind::User)?;
    let is_disabled = users.iter().any(|(.., user)| user.is_disabled && user.subject.as_ref() == Some(&subject));
    drop(state);
    let refused = |why: &str| Error::new(ErrorKind::PermissionDenied, format!("user `{name}` {why}"));
    let user = match user {
        _ if is_disabled => return Err(refused("is disabled")),
        Some(user) if user.is_disabled => return Err(refused("is disabled")),
        Some(user) if user.subject.is_none() => {
            return Err(refused("signs in with a password").with_next_step(format!(
                "Use it, or ask an administrator to run `fleetctl user set {name} --use-provider`."
            )));
        }
        Some(user) if !user.is_unclaimed() && user.subject.as_ref() != Some(&subject) => {
            return Err(refused("belongs to another account"));
        }
        user => UserRow { role, scope, subject: Some(subject), ..user.unwrap_or_default() },
    };
    put(site, (AccessKind::User, &name), &user, known.as_ref()).await?;
    session(site, keeper, &name, &user, lasts)
}

fn session(
    site: &Site,
    keeper: &TrustKeeper,
    name: &str,
    user: &UserRow,
    lasts: Duration,
) -> Result<v1::LogInResponse, Error> {
    // The clock that judges sessions stays ahead for a while after the system's clock was set back.
    let times = (SystemClock.now(), keeper.now().saturating_add(lasts));
    let token = api_key::issue(&*keeper.authority(&site.reader()?)?, name, Allowed::Session(user.changes), times)?;
    Ok(v1::LogInResponse { token: token.as_str().to_owned(), expires_ms: times.1.0 })
}

/// The name of the user who is the `caller`.
///
/// # Errors
/// `Unauthenticated` for callers without a session.
pub fn signed_in(caller: &PeerIdentity) -> Result<String, Error> {
    match caller {
        PeerIdentity::Key(holder) if holder.is_user => Ok(holder.key.grant.name.clone()),
        _ => Err(Error::new(ErrorKind::Unauthenticated, format!("{caller} has no session"))),
    }
}

/// Ends all sessions of the user `name`.
pub async fn log_out(site: &Site, name: &str) -> Result<v1::LogOutResponse, Error> {
    let found = row::<UserRow>(&site.current_reader().await?, AccessKind::User, name)?;
    let (known, user) = found.ok_or_else(|| not_found("user", name))?;
    put(site, (AccessKind::User, name), &UserRow { changes: user.changes + 1, ..user }, Some(&known)).await?;
    Ok(v1::LogOutResponse {})
}

/// Signs users in. Only the leader does, and it counts failed attempts.
#[derive(Clone, Default)]
pub struct LogIns {
    failures: Arc<Mutex<BTreeMap<String, (u32, Instant)>>>,
}

impl LogIns {
    /// Checks the password and creates a session.
    ///
    /// # Errors
    /// `Unauthenticated` for a wrong name or password, `ResourceExhausted` after too many failures.
    pub async fn log_in(
        &self,
        site: &Site,
        keeper: &TrustKeeper,
        request: v1::LogInRequest,
        lasts: Duration,
    ) -> Result<v1::LogInResponse, Error> {
        let v1::LogInRequest { user: name, password, .. } = request;
        let has_others = !fleet_model::sites::sites(&site.reader()?).map_err(read_failed)?.is_empty();
        // The text is the same for all names, so that it reveals none.
        let hint = format!("; users belong to one site, and this is site {}", site.name());
        let message = format!("the name or the password is wrong{}", if has_others { hint.as_str() } else { "" });
        let (name, wrong) = (stored_name(name), || Error::new(ErrorKind::Unauthenticated, message));
        let (_, user) = self.verify(site, &name, password).await?.ok_or_else(wrong)?;
        session(site, keeper, &name, &user, lasts)
    }

    /// Replaces a password, and ends the sessions of its user. A wrong one counts as a failed sign-in.
    ///
    /// # Errors
    /// `InvalidInput` for a wrong current or a weak new password, `ResourceExhausted` after too many failures.
    pub async fn change_password(
        &self,
        site: &Site,
        request: v1::ChangePasswordRequest,
    ) -> Result<v1::ChangePasswordResponse, Error> {
        let v1::ChangePasswordRequest { user: name, password, new_password } = request;
        let name = stored_name(name);
        check_new_password(&new_password, &password)?;
        // `Unauthenticated` would send a browser with a valid session to the sign-in.
        let wrong = || {
            Error::new(ErrorKind::InvalidInput, "the name or the current password is wrong").with_next_step(
                "An administrator can set a new one with `fleetctl user reset`. If you sign in with the account of your \
                 organization, change the password there.",
            )
        };
        let (known, mut user) = self.verify(site, &name, password).await?.ok_or_else(wrong)?;
        fill(&mut user.salt)?;
        user.digest = digest(new_password, user.salt, turn().await?).await?;
        user.changes += 1;
        put(site, (AccessKind::User, &name), &user, Some(&known)).await?;
        Ok(v1::ChangePasswordResponse {})
    }

    /// The user `name`, if it is enabled and has this `password`.
    async fn verify(&self, site: &Site, name: &str, password: String) -> Result<Option<(AccessRow, UserRow)>, Error> {
        if !is_user_name(name) || password.len() > PASSWORD_BYTES_MAX {
            return Ok(None);
        }
        let turn = turn().await?;
        if let Some(left) = self.locked(name) {
            let message = format!("sign in as `{name}`: too many attempts have failed");
            return Err(Error::new(ErrorKind::ResourceExhausted, message).with_retry_after(left));
        }
        let known = row::<UserRow>(&site.current_reader().await?, AccessKind::User, name)?;
        // An unknown user takes the same time, so that names cannot be found out.
        let salt = known.as_ref().map_or([0; 16], |(_, user)| user.salt);
        let found = digest(password, salt, turn).await?;
        let known = known.filter(|(_, user)| {
            let is_same = aws_lc_rs::constant_time::verify_slices_are_equal(&found, &user.digest).is_ok();
            is_same && !user.is_disabled && user.subject.is_none()
        });
        if known.is_some() {
            self.failures.lock().remove(name);
        } else {
            self.note_failure(name.to_owned());
        }
        Ok(known)
    }

    /// The time until `name` may try again.
    fn locked(&self, name: &str) -> Option<Duration> {
        let failures = self.failures.lock();
        let (count, last) = failures.get(name)?;
        let delay = delay_after(*count);
        delay.checked_sub(last.elapsed()).filter(|left| !left.is_zero())
    }

    fn note_failure(&self, name: String) {
        let mut failures = self.failures.lock();
        if failures.len() >= COUNTED_MAX {
            failures.retain(|_, (_, last)| last.elapsed() < LOCKED_MAX);
        }
        if failures.len() < COUNTED_MAX || failures.contains_key(&name) {
            let entry = failures.entry(name).or_insert((0, Instant::now()));
            *entry = (entry.0 + 1, Instant::now());
        }
    }
}

/// The delay after this number of failed attempts in a row: it doubles up to a limit.
fn delay_after(failures: u32) -> Duration {
    match failures.checked_sub(ATTEMPTS_FREE) {
        None => Duration::ZERO,
        Some(more) => Duration::from_secs(1 << more.min(16)).min(LOCKED_MAX),
    }
}

/// Waits for the permission to check a password.
///
/// # Errors
/// `ResourceExhausted` if too many others wait.
async fn turn() -> Result<SemaphorePermit<'static>, Error> {
    let turn = tokio::time::timeout(TURN_WITHIN, CHECKS.acquire()).await;
    turn.ok().and_then(Result::ok).ok_or_else(|| {
        Error::new(ErrorKind::ResourceExhausted, "too many people sign in at the same time")
            .with_retry_after(TURN_WITHIN)
    })
}

async fn digest(password: String, salt: [u8; 16], turn: SemaphorePermit<'static>) -> Result<[u8; 32], Error> {
    let failed = |source: Box<dyn std::error::Error + Send + Sync>| {
        Error::new(ErrorKind::Internal, "check a password").with_source(source)
    };
    let hashing = tokio::task::spawn_blocking(move || {
        // Also a call that was given up keeps its turn until the end.
        let _turn = turn;
        let mut digest = [0; 32];
        Argon2::default().hash_password_into(password.as_bytes(), &salt, &mut digest).map(|()| digest)
    });
    let digest = hashing.await.map_err(|error| failed(error.into()))?;
    digest.map_err(|error| failed(error.to_string().into()))
}

fn random_password() -> Result<String, Error> {
    let mut bytes = [0; PASSWORD_CHARACTERS];
    fill(&mut bytes)?;
    Ok(bytes.iter().map(|byte| char::from(ALPHABET[usize::from(byte % 32)])).collect())
}

fn fill(bytes: &mut [u8]) -> Result<(), Error> {
    let failed = |source| Error::new(ErrorKind::Internal, "draw random bytes").with_source(source);
    aws_lc_rs::rand::fill(bytes).map_err(failed)
}

/// The changes in `request`, for the audit log.
pub fn described(request: &v1::PutUserRequest) -> String {
    let changes = [
        request.create.then(|| "created".to_owned()),
        request.reset.then(|| "new password".to_owned()),
        request.use_provider.then(|| "moved to the provider".to_owned()),
        request.disabled.map(|is_disabled| if is_disabled { "disabled" } else { "enabled" }.to_owned()),
        request.role.as_ref().map(|role| format!("role {role}")),
        request.scope.is_some().then(|| format!("scope {}", Scope::from(request.scope.clone()))),
    ];
    format!("{}: {}", request.name, changes.into_iter().flatten().collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_grow_after_the_free_attempts() {
        let seconds = |failures| delay_after(failures).as_secs();
        assert_eq!([0, 4, 5, 6, 8, 40].map(seconds), [0, 0, 1, 2, 8, 900]);
    }

    #[tokio::test(start_paused = true)]
    async fn failures_lock_only_their_name_for_a_while() {
        let log_ins = LogIns::default();
        (0..ATTEMPTS_FREE).for_each(|_| log_ins.note_failure("ann".to_owned()));
        assert!(log_ins.locked("ann").is_some() && log_ins.locked("bob").is_none());
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(log_ins.locked("ann"), None);
    }

    #[tokio::test]
    async fn passwords_are_random_and_their_digests_depend_on_the_salt() {
        let password = random_password().expect("random bytes");
        assert!(password.len() == PASSWORD_CHARACTERS && password != random_password().expect("random bytes"));
        let digest = async |salt: u8| {
            digest(password.clone(), [salt; 16], turn().await.expect("a turn")).await.expect("a digest")
        };
        assert_ne!(digest(1).await, digest(2).await);
    }
}
