//! `connection`: the servers and accounts that workflows use by name.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::{Args, Subcommand};
use fleet_core::{Error, ErrorKind};
use fleet_operations::Nothing;
use fleet_operations::secrets::connections::views::Connection;
use fleet_operations::secrets::connections::{self, Code, NewConnection, SignIn, Which};
use tokio::net::TcpListener;

use super::confirm;
use super::secret::value::ValueFlags;
use crate::error::{Failure, invalid};
use crate::render;
use crate::session::Session;

const SIGN_IN_TIMEOUT: Duration = Duration::from_secs(600);
const SETTINGS: &str = "\
Types and their settings:
  http          url, hosts (further ones), test (a path for `connection test`)
  email         smtp, imap, user, tls, caFile
  sql           url, user, tls, verify, caFile
  sftp          server, user, hostKey, knownHostsFile; the secret is a password or a private key
  ftp           server, user, tls, caFile
  a connector   as http, with defaults: google, llm, microsoft, s3, slack, teams, telegram, or your own
  all types     rate (such as 2/s, 50/m or 1000/h) and concurrency, for all jobs of the site together

Values of auth and their settings:
  bearer              the secret is a token; the default for http
  basic               user; the secret is the password; the default for email, sql, sftp and ftp
  header, query       field, the name of the header or parameter that gets the secret
  path                the secret replaces {secret} in url
  address             the secret is the whole address
  aws                 user (the id of the access key), region
  oauth               clientId, authorizeUrl, tokenUrl, scopes, tenant, clientAuth (post or basic), renewOn
  client-credentials  clientId, tokenUrl, scopes, tenant, clientAuth, renewOn
  service-account     tokenUrl, scopes, subject, renewOn; the secret is Google's key file
  none                there is no secret

Examples:
  fleetctl connection create shop/crm --type http --set url=https://crm.example/v2 --set test=/me
  fleetctl connection create shop/db --type sql --set url=postgres://db.example/shop --set user=robot
  fleetctl connection create shop/sheets --type google --set auth=service-account --from-file key.json";

/// Commands of `connection`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Store a connection; its secret comes from a prompt, standard input or a file
    #[command(after_help = SETTINGS)]
    Create(CreateFlags),
    /// List the connections, without their secrets
    List(AtSite),
    /// Show a connection and its settings
    Get(Named),
    /// Run a job that logs in at the server and changes nothing
    Test {
        /// The connection
        #[arg(value_name = "NAMESPACE/NAME", value_parser = parse_name)]
        name: Which,
    },
    /// Sign in at the provider with a browser on this machine, for a connection with OAuth
    SignIn(SignInFlags),
    /// Delete a connection
    Delete {
        #[command(flatten)]
        named: Named,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// The site of a command.
#[derive(Debug, Args)]
pub(crate) struct AtSite {
    /// Site that stores it [default: the site of the called node]
    #[arg(long, value_name = "NAME")]
    pub(super) site: Option<String>,
}

/// One connection or connector.
#[derive(Debug, Args)]
pub(crate) struct Named {
    /// The namespace whose jobs use it, and the name that tasks use
    #[arg(value_name = "NAMESPACE/NAME", value_parser = parse_name)]
    pub(super) name: Which,
    #[command(flatten)]
    pub(super) at: AtSite,
}

/// Flags of `connection create`.
#[derive(Debug, Args)]
pub(crate) struct CreateFlags {
    #[command(flatten)]
    named: Named,
    /// Its type: http, email, sql, sftp, ftp, or the name of a connector
    #[arg(long = "type", value_name = "TYPE")]
    kind: String,
    /// A setting; can be repeated
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
    #[command(flatten)]
    secret: ValueFlags,
    /// Replace a connection of this name, with all its settings and its sign-in
    #[arg(long)]
    replace: bool,
}

/// Flags of `connection sign-in`.
#[derive(Debug, Args)]
pub(crate) struct SignInFlags {
    #[command(flatten)]
    named: Named,
    /// Port of `http://localhost` to which the browser returns [default: a free one]
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    port: u16,
    /// Only print the address of the provider's page
    #[arg(long)]
    no_browser: bool,
}

fn parse_name(text: &str) -> Result<Which, &'static str> {
    let (namespace, name) = text.split_once('/').ok_or("write NAMESPACE/NAME, with the namespace of the workflows")?;
    Ok(Which { namespace: namespace.to_owned(), name: name.to_owned() })
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Create(flags) => show(session, &create(session, flags).await?)?,
        Command::Get(Named { name, at }) => {
            show(session, &session.run(connections::GET, at.site.as_deref(), name).await?)?
        }
        Command::SignIn(flags) => show(session, &sign_in(session, flags).await?)?,
        Command::List(at) => {
            let found = session.run(connections::LIST, at.site.as_deref(), Nothing {}).await?;
            let row = |one: &Connection| vec![one.full_name(), one.r#type.clone(), one.state_text(), one.servers()];
            let table = || render::table(&["NAME", "TYPE", "STATE", "SERVER"], found.connections.iter().map(row));
            render::data(session.format, &found, table)?;
            found.connections.iter().for_each(warn);
        }
        Command::Test { name } => {
            let passed = session.run(connections::TEST, None, name.clone()).await?;
            let node = passed.node.as_deref().unwrap_or("a robot");
            render::data(session.format, &passed, || match passed.checked {
                "login" => format!("The connection {} works on {node}.", name.full_name()),
                _ => passed.finding().to_owned(),
            })?;
        }
        Command::Delete { named: Named { name, at }, yes } => {
            confirm(
                yes,
                &format!("Delete the connection {}? Jobs that need it will fail.", render::one_line(&name.full_name())),
            )?;
            let deleted = session.run(connections::DELETE, at.site.as_deref(), name).await?;
            render::data(session.format, &deleted, String::new)?;
            render::say(&format!("Deleted the connection {}.", deleted.full_name()));
        }
    }
    Ok(())
}

async fn create(session: &Session, flags: CreateFlags) -> Result<Connection, Error> {
    let CreateFlags { named: Named { name, at }, kind, settings: pairs, secret, replace } = flags;
    let mut settings = BTreeMap::new();
    for pair in &pairs {
        let (key, value) = pair.split_once('=').ok_or_else(|| invalid("`--set` takes KEY=VALUE"))?;
        if settings.insert(key.to_owned(), value.to_owned()).is_some() {
            return Err(invalid(format!("the setting `{key}` is given twice; separate several values by spaces")));
        }
    }

    let has_secret = settings.get("auth").is_none_or(|auth| auth != "none");
    let secret = has_secret.then(|| secret.read(&format!("the secret of {}", name.full_name()))).transpose()?;
    let new = NewConnection { which: name, r#type: kind, settings, secret: secret.into(), replace };
    session.run(connections::CREATE, at.site.as_deref(), new).await
}

async fn sign_in(session: &Session, flags: SignInFlags) -> Result<Connection, Error> {
    let SignInFlags { named: Named { name, at }, port, no_browser } = flags;
    let taken = |source| {
        invalid(format!("listen on port {port}")).with_source(source).with_next_step("Choose another `--port`.")
    };
    let listener = TcpListener::bind(("127.0.0.1", port)).await.map_err(taken)?;
    // Microsoft accepts plain HTTP only with this name.
    let redirect_uri = format!("http://localhost:{}", listener.local_addr().map_err(taken)?.port());

    let page =
        session.run(connections::SIGN_IN, at.site.as_deref(), SignIn { which: name.clone(), redirect_uri }).await?;
    render::say(&format!("Sign in with a browser on this machine:\n{}", page.url));
    if !no_browser {
        fleet_rest::open_in_browser(&page.url);
    }

    let late = |_| Error::new(ErrorKind::DeadlineExceeded, "the browser has not returned within 10 minutes");
    let code = tokio::time::timeout(SIGN_IN_TIMEOUT, fleet_rest::receive_code(listener, page.expected_state.clone()))
        .await
        .map_err(late)??;
    session
        .run(connections::AUTHORIZE, at.site.as_deref(), Code { which: name, state: page.expected_state, code })
        .await
}

fn show(session: &Session, connection: &Connection) -> Result<(), Error> {
    let mut rows = vec![
        ("Name", connection.full_name()),
        ("Type", connection.r#type.clone()),
        ("State", connection.state_text()),
        ("Robots", connection.robots.join(", ")),
    ];
    rows.extend(connection.settings.iter().map(|(key, value)| (key.as_str(), value.clone())));
    render::data(session.format, connection, || render::list(&rows))?;
    warn(connection);
    Ok(())
}

fn warn(connection: &Connection) {
    if let Some(obstacle) = connection.obstacle() {
        render::say(&render::one_line(&format!("warning: {}: {obstacle}.", connection.full_name())));
    }
}
