//! Starts brokers for tests. Each has its own port and directory.

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

pub(crate) use crate::ports::free_port;

/// Timeout for a broker to start. RabbitMQ needs twenty seconds on a machine that does nothing else.
const BOUND: Duration = Duration::from_secs(100);

/// The process of a server. Dropping it ends the process.
pub(crate) struct Server(Child);

/// A broker. Dropping it ends its process.
pub(crate) struct Broker {
    process: Server,
    port: u16,
    directory: TempDir,
}

/// A RabbitMQ node. It has the queues `redelivered`,
/// `deleted` and `moved`, and supports MQTT 3.1.1. It requests small frames and frequent heartbeats.
pub(crate) struct Rabbit {
    // This order ends the node first.
    node: Broker,
    mqtt_port: u16,
    environment: Vec<(&'static str, String)>,
    _names: Broker,
}

impl Drop for Server {
    fn drop(&mut self) {
        self.0.kill().expect("it is ours");
        self.0.wait().expect("it is our child");
    }
}

impl Server {
    /// Starts a server and waits until it listens on this port.
    pub(crate) fn start(command: &mut Command, port: u16, bound: Duration) -> Self {
        let mut server = Self(command.stdin(Stdio::null()).spawn().expect("it starts"));
        server.wait_for(port, bound);
        server
    }

    /// Waits until it listens on this port.
    fn wait_for(&mut self, port: u16, bound: Duration) {
        let begun = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            let ended = self.0.try_wait().expect("it is our child");
            assert!(ended.is_none(), "the server ended: {ended:?}");
            assert!(begun.elapsed() < bound, "the server does not listen on port {port}");
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

/// Finds a program in `PATH` or in the usual directories of servers.
pub(crate) fn find(program: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    // The scripts of RabbitMQ in `PATH` use the directories of the system.
    let folders = [PathBuf::from("/usr/lib/rabbitmq/bin")].into_iter().chain(std::env::split_paths(&path));
    let folders = folders.chain(["/usr/sbin", "/usr/local/sbin"].map(PathBuf::from));
    let found = folders.map(|folder| folder.join(program)).find(|file| file.is_file());
    found.unwrap_or_else(|| panic!("`{program}` is not installed; run .ci/install"))
}

impl Broker {
    /// Starts an MQTT broker with additional settings. With a `password`, the user `robot` needs it.
    pub(crate) fn mqtt(password: Option<&str>, more: &str) -> Self {
        let program = find("mosquitto");
        Self::start(&program, |command, port, directory| {
            // If root starts the broker, it switches to another user, who cannot read this directory.
            let mut settings =
                format!("user root\nlistener {port} 127.0.0.1\nallow_anonymous {}\n{more}\n", password.is_none());
            if let Some(password) = password {
                let file = directory.join("passwords");
                let mut tool = Command::new(find("mosquitto_passwd"));
                let made = tool.args(["-b", "-c"]).arg(&file).args(["robot", password]).status().expect("it runs");
                assert!(made.success());
                settings.push_str(&format!("password_file {}\n", file.display()));
            }
            std::fs::write(directory.join("settings"), settings).expect("a writable directory");
            command.args(["-c", "settings"]);
        })
    }

    /// Starts a NATS server with these settings.
    pub(crate) fn nats(settings: &str) -> Self {
        let program = find("nats-server");
        Self::start(&program, |command, port, directory| {
            std::fs::write(directory.join("settings"), settings).expect("a writable directory");
            command.args(["--config", "settings", "--addr", "127.0.0.1", "--port", &port.to_string()]);
        })
    }

    fn start(program: &Path, configure: impl FnOnce(&mut Command, u16, &Path)) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let port = free_port();
        let mut command = Command::new(program);
        command.current_dir(directory.path());
        configure(&mut command, port, directory.path());
        let process = Server::start(command.stdout(Stdio::null()).stderr(Stdio::null()), port, BOUND);
        Self { process, port, directory }
    }

    /// Its address.
    pub(crate) fn uri(&self, scheme: &str) -> String {
        format!("{scheme}://127.0.0.1:{}", self.port)
    }
}

/// The definition of a queue in RabbitMQ.
fn queue(name: &str) -> String {
    format!(r#"{{"name": "{name}", "vhost": "/", "durable": true, "auto_delete": false, "arguments": {{}}}}"#)
}

impl Rabbit {
    pub(crate) fn start() -> Self {
        let program = find("rabbitmq-server");
        // Without this, Erlang would start a service that remains when the node ends.
        let names = Broker::start(&find("epmd"), |command, port, _| {
            command.args(["-port", &port.to_string(), "-address", "127.0.0.1"]);
        });
        let (mqtt_port, node_port) = (free_port(), free_port());
        let mut environment = Vec::new();
        let mut node = Broker::start(&program, |command, port, directory| {
            let definitions = format!(
                r#"{{"users": [{{"name": "guest", "password": "guest", "tags": ""}}], "vhosts": [{{"name": "/"}}],
                "permissions": [{{"user": "guest", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}}],
                "queues": [{}, {}, {}]}}"#,
                queue("redelivered"),
                queue("deleted"),
                queue("moved"),
            );
            let moved = format!(r#"{{"queues": [{}]}}"#, queue("moved"));
            let settings = format!(
                "listeners.tcp.1 = 127.0.0.1:{port}\nmqtt.listeners.tcp.1 = 127.0.0.1:{mqtt_port}\n\
                 load_definitions = {}/definitions\nframe_max = 8192\nheartbeat = 2\n",
                directory.display()
            );
            for (file, content) in [
                ("definitions", definitions.as_str()),
                ("moved", moved.as_str()),
                ("rabbit.conf", settings.as_str()),
                ("plugins", "[rabbitmq_mqtt]."),
            ] {
                std::fs::write(directory.join(file), content).expect("a writable directory");
            }
            let path = |name: &str| directory.join(name).display().to_string();
            environment = vec![
                ("HOME", path("")),
                ("ERL_EPMD_PORT", names.port.to_string()),
                ("RABBITMQ_NODENAME", format!("fleet{port}@localhost")),
                ("RABBITMQ_CONF_ENV_FILE", "/dev/null".to_owned()),
                ("RABBITMQ_DIST_PORT", node_port.to_string()),
                ("RABBITMQ_MNESIA_BASE", path("data")),
                ("RABBITMQ_LOG_BASE", path("log")),
                ("RABBITMQ_CONFIG_FILE", path("rabbit.conf")),
                ("RABBITMQ_ENABLED_PLUGINS_FILE", path("plugins")),
                ("RABBITMQ_PID_FILE", path("pid")),
                ("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", "-kernel inet_dist_use_interface {127,0,0,1}".to_owned()),
                // The script becomes the node instead of starting it as another process.
                ("RUNNING_UNDER_SYSTEMD", "1".to_owned()),
            ];
            command.envs(environment.iter().map(|(name, value)| (*name, value)));
        });
        node.process.wait_for(mqtt_port, BOUND);
        Self { node, mqtt_port, environment, _names: names }
    }

    /// The address for AMQP.
    pub(crate) fn uri(&self) -> String {
        self.node.uri("amqp")
    }

    /// The address for MQTT.
    pub(crate) fn mqtt_uri(&self) -> String {
        format!("mqtt://127.0.0.1:{}", self.mqtt_port)
    }

    /// Runs a command of `rabbitmqctl`. `import_definitions moved` creates the queue `moved` again.
    pub(crate) async fn control(&self, arguments: &[&str]) {
        let mut command = tokio::process::Command::new(find("rabbitmqctl"));
        command.args(arguments).envs(self.environment.iter().map(|(name, value)| (*name, value)));
        let output = command.current_dir(self.node.directory.path()).output().await.expect("it runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}
