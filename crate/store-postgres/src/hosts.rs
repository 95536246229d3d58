//! Connecting to the host that accepts writes, within a time limit and a limit on sessions.
//!
//! A server does not notice a closed socket while a statement waits for a lock, a disk or a standby. A session whose statement
//! went unanswered therefore keeps its slot until the server shows that it is gone.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{lookup_host, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::Config;

use crate::mutex::lock;
use crate::password_file;
use crate::session::{describe, Failure, Session};
use crate::tls::Tls;

/// The time for all steps of connecting to one host, unless the URL sets `connect_timeout`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// How often, and at what interval, one connection checks whether the abandoned sessions have ended.
const CHECKS: (usize, Duration) = (20, Duration::from_millis(50));

const IDENTIFY: &str = "
    SELECT pid || '/' || coalesce(extract(epoch FROM backend_start)::text, ''), current_setting('transaction_read_only')
    FROM pg_stat_get_activity(pg_backend_pid())";
const FIND: &str = "
    SELECT id, pid FROM pg_stat_get_activity(NULL), concat(pid, '/', extract(epoch FROM backend_start)) AS id
    WHERE id = ANY ($1) AND pid <> pg_backend_pid()";
const TERMINATE: &str = "SELECT pg_terminate_backend(pid) FROM unnest($1::integer[]) AS pid";

enum Socket {
    Tcp(TcpStream),
    #[cfg(unix)]
    Unix(tokio::net::UnixStream),
}

/// One host of the URL.
#[derive(Debug)]
struct Endpoint {
    host: Host,
    address: Option<IpAddr>,
    port: u16,
    abandoned: Mutex<Vec<(String, OwnedSemaphorePermit)>>,
    /// Locked while a connection ends the abandoned sessions.
    reaping: tokio::sync::Mutex<()>,
}

impl Endpoint {
    fn name(&self) -> String {
        match &self.host {
            Host::Tcp(name) => name.clone(),
            #[cfg(unix)]
            Host::Unix(folder) => folder.display().to_string(),
        }
    }
}

/// A session's place in the limit of one pool on one host. Dropping it frees the place.
#[derive(Debug)]
pub(crate) struct Slot {
    endpoint: Arc<Endpoint>,
    /// The process id and the start time of the session on the server.
    backend: String,
    permit: OwnedSemaphorePermit,
}

impl Slot {
    /// Frees the place only when the session has ended on the server.
    pub fn abandon(self) {
        lock(&self.endpoint.abandoned).push((self.backend, self.permit));
    }
}

/// The hosts of one URL.
pub(crate) struct Hosts {
    config: Config,
    tls: Tls,
    password_file: Option<PathBuf>,
    endpoints: Vec<Arc<Endpoint>>,
    /// The index of the host to try first.
    preferred: AtomicUsize,
    limit: Duration,
}

impl Hosts {
    /// Fails for lists of hosts, addresses and ports that do not match.
    pub fn new(config: Config, tls: Tls, password_file: Option<PathBuf>) -> Result<Self, String> {
        let (addresses, ports, mut hosts) = (config.get_hostaddrs(), config.get_ports(), config.get_hosts().to_vec());
        if hosts.is_empty() {
            hosts = addresses.iter().map(|address| Host::Tcp(address.to_string())).collect();
        }
        if hosts.is_empty()
            || ![0, hosts.len()].contains(&addresses.len())
            || ![0, 1, hosts.len()].contains(&ports.len())
        {
            return Err("name at least one host, and give each host one port and at most one hostaddr".into());
        }
        let endpoint = |(index, host)| {
            let (address, port) = (addresses.get(index).copied(), *ports.get(index).or(ports.first()).unwrap_or(&5432));
            Arc::new(Endpoint { host, address, port, abandoned: Mutex::default(), reaping: Default::default() })
        };
        let endpoints = hosts.into_iter().enumerate().map(endpoint).collect();
        let limit = *config.get_connect_timeout().unwrap_or(&CONNECT_TIMEOUT);
        Ok(Self { config, tls, password_file, endpoints, preferred: AtomicUsize::new(0), limit })
    }

    /// The limits of one pool: `size` sessions on each host.
    pub fn slots(&self, size: usize) -> Vec<Arc<Semaphore>> {
        self.endpoints.iter().map(|_| Arc::new(Semaphore::new(size))).collect()
    }

    /// The longest time that [`Self::connect`] takes.
    pub fn longest(&self) -> Duration {
        self.limit.saturating_mul(u32::try_from(self.endpoints.len()).unwrap_or(u32::MAX))
    }

    /// Tries each host once. The error has the cause for each.
    pub async fn connect(self: &Arc<Self>, slots: &[Arc<Semaphore>]) -> Result<(Session, Slot), String> {
        let (first, count, mut causes) = (self.preferred.load(Ordering::Relaxed), self.endpoints.len(), Vec::new());
        for index in (first..first + count).map(|index| index % count) {
            let endpoint = &self.endpoints[index];
            let cause = match timeout(self.limit, self.connect_to(endpoint, &slots[index])).await {
                Ok(Ok(connected)) => {
                    self.preferred.store(index, Ordering::Relaxed);
                    return Ok(connected);
                }
                Ok(Err(cause)) => cause,
                Err(_) if !lock(&endpoint.abandoned).is_empty() => "earlier statements are still unanswered".into(),
                Err(_) => format!("no answer within {} ms", self.limit.as_millis()),
            };
            self.preferred.store(index + 1, Ordering::Relaxed);
            causes.push(format!("{}:{}: {cause}", endpoint.name(), endpoint.port));
        }
        Err(causes.join("; "))
    }

    async fn connect_to(
        self: &Arc<Self>,
        endpoint: &Arc<Endpoint>,
        slots: &Arc<Semaphore>,
    ) -> Result<(Session, Slot), String> {
        let permit = self.reserve(endpoint, slots).await?;
        let mut session = self.open(endpoint).await?;
        let rows = session.query(IDENTIFY, &[], self.limit).await.map_err(cause)?;
        let row = rows.iter().find(|row| row.get::<_, &str>(1) == "off").ok_or("it does not accept writes")?;
        Ok((session, Slot { endpoint: Arc::clone(endpoint), backend: row.get(0), permit }))
    }

    /// Takes a slot, and has the abandoned sessions ended.
    async fn reserve(
        self: &Arc<Self>,
        endpoint: &Arc<Endpoint>,
        slots: &Arc<Semaphore>,
    ) -> Result<OwnedSemaphorePermit, String> {
        loop {
            let (hosts, endpoint) = (Arc::clone(self), Arc::clone(endpoint));
            let reaping = tokio::spawn(async move {
                hosts.reap(&endpoint).await.inspect_err(|error| tracing::debug!("abandoned sessions remain: {error}"))
            });
            tokio::select! {
                biased;
                permit = Arc::clone(slots).acquire_owned() => return permit.map_err(|error| error.to_string()),
                reaped = reaping => reaped.map_err(|error| error.to_string())??,
            }
            tokio::time::sleep(CHECKS.1).await;
        }
    }

    /// Ends the abandoned sessions from a connection of its own, and frees the slots of those that are gone.
    async fn reap(&self, endpoint: &Endpoint) -> Result<(), String> {
        let has_work = !lock(&endpoint.abandoned).is_empty();
        let Some(_one_at_a_time) = endpoint.reaping.try_lock().ok().filter(|_| has_work) else { return Ok(()) };
        let mut session = timeout(self.limit, self.open(endpoint)).await.map_err(|late| late.to_string())??;
        for _ in 0..CHECKS.0 {
            let asked: Vec<_> = lock(&endpoint.abandoned).iter().map(|(backend, _)| backend.clone()).collect();
            let rows = session.query(FIND, &[&asked], self.limit).await.map_err(cause)?;
            let (alive, processes): (Vec<String>, Vec<i32>) =
                rows.iter().map(|row| (row.get::<_, String>(0), row.get::<_, i32>(1))).unzip();
            lock(&endpoint.abandoned).retain(|(backend, _)| alive.contains(backend) || !asked.contains(backend));
            if lock(&endpoint.abandoned).is_empty() {
                break;
            }
            session.query(TERMINATE, &[&processes], self.limit).await.map_err(cause)?;
            tokio::time::sleep(CHECKS.1).await;
        }
        Ok(())
    }

    /// Tries each way that `sslmode` permits. The error is that of the first.
    async fn open(&self, endpoint: &Endpoint) -> Result<Session, String> {
        let modes = if matches!(endpoint.host, Host::Tcp(_)) { self.tls.modes } else { &[SslMode::Disable] };
        let mut first_cause = None;
        for mode in modes {
            let opened = match self.dial(endpoint).await.map_err(|error| error.to_string())? {
                Socket::Tcp(socket) => self.log_in(socket, endpoint, *mode).await,
                #[cfg(unix)]
                Socket::Unix(socket) => self.log_in(socket, endpoint, *mode).await,
            };
            match opened {
                Ok(session) => return Ok(session),
                Err(error) => first_cause = first_cause.or(Some(describe(&error))),
            }
        }
        Err(first_cause.unwrap_or_default())
    }

    async fn log_in<S>(&self, socket: S, endpoint: &Endpoint, mode: SslMode) -> Result<Session, tokio_postgres::Error>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let Ok(tls) = MakeTlsConnect::<S>::make_tls_connect(&mut self.tls.connector.clone(), &endpoint.name());
        let mut config = self.config.clone();
        if let Some(password) = self.stored_password(endpoint) {
            config.password(password);
        }
        let (client, connection) = config.ssl_mode(mode).connect_raw(socket, tls).await?;
        Ok(Session::new(client, connection))
    }

    /// The password file's entry, unless the URL or the environment has a password. A socket also matches `localhost`.
    fn stored_password(&self, endpoint: &Endpoint) -> Option<String> {
        let file = self.password_file.as_deref().filter(|_| self.config.get_password().is_none())?;
        let user = self.config.get_user().map(str::to_owned).or_else(|| std::env::var("USER").ok()).unwrap_or_default();
        let (port, database) = (endpoint.port.to_string(), self.config.get_dbname().unwrap_or(&user));
        let look_up = |host: &str| password_file::look_up(file, [host, port.as_str(), database, user.as_str()]);
        let is_socket = !matches!(endpoint.host, Host::Tcp(_));
        look_up(&endpoint.name()).or_else(|| is_socket.then(|| look_up("localhost")).flatten())
    }

    async fn dial(&self, endpoint: &Endpoint) -> std::io::Result<Socket> {
        let addresses: Vec<SocketAddr> = match (&endpoint.host, endpoint.address) {
            (_, Some(address)) => vec![(address, endpoint.port).into()],
            (Host::Tcp(name), None) => lookup_host((name.as_str(), endpoint.port)).await?.collect(),
            #[cfg(unix)]
            (Host::Unix(folder), None) => {
                let path = folder.join(format!(".s.PGSQL.{}", endpoint.port));
                return Ok(Socket::Unix(tokio::net::UnixStream::connect(path).await?));
            }
        };
        let share = self.limit / u32::try_from(addresses.len().max(1)).unwrap_or(u32::MAX);
        let mut cause = std::io::Error::other("the name has no address");
        for address in addresses {
            match timeout(share, TcpStream::connect(address)).await.unwrap_or_else(|late| Err(late.into())) {
                Ok(stream) => return self.configure(&stream).map(|()| Socket::Tcp(stream)),
                Err(error) => cause = error,
            }
        }
        Err(cause)
    }

    fn configure(&self, stream: &TcpStream) -> std::io::Result<()> {
        let socket = SockRef::from(stream);
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(self.config.get_tcp_user_timeout().copied())?;
        if self.config.get_keepalives() {
            let idle = self.config.get_keepalives_idle().min(Duration::from_secs(30));
            let interval = self.config.get_keepalives_interval().unwrap_or(idle);
            socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(idle).with_interval(interval))?;
        }
        socket.set_tcp_nodelay(true)
    }
}

fn cause(failure: Failure) -> String {
    failure.error.to_string()
}
