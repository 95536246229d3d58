//! A provider that starts, is killed and starts again over one store.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use axum::body::{to_bytes, Body};
use axum::http::Request;
use axum::Router;
use clap::Parser;
use futures_util::future::{AbortHandle, Abortable};
use js_sys::Function;
use remuda_broker::clock::Clock;
use remuda_dev_provider::gateway::{self, DIRECT};
use remuda_dev_provider::hosted::Hosted;
use remuda_dev_provider::http::router;
use remuda_dev_provider::settings::Settings;
use remuda_dev_provider::site::Site;
use remuda_dev_provider::wrapper::Wrapper;
use remuda_dev_provider::{demo, writer};
use remuda_provider::http::{cors, is_loopback};
use remuda_provider::registry::{Options, Registry, MAX_STREAMS};
use remuda_provider::stream::Endpoint;
use remuda_store::embedded::DataFolder;
use remuda_store::memory::MemoryCatalog;
use remuda_store::Catalog;
use tokio::sync::watch;
use tower::ServiceExt;
use wasm_bindgen::prelude::{wasm_bindgen, JsError};
use wasm_bindgen_futures::spawn_local;

use crate::clock::Page;
use crate::disk::Folder;
use crate::web_socket::{self, Connection};

/// Close codes of RFC 6455 §7.4: a server that goes away, and one that nobody heard of again.
const AWAY: u16 = 1001;
const LOST: u16 = 1006;

/// The arguments of `serve`.
#[derive(Parser)]
#[command(name = "remuda dev", no_binary_name = true, disable_help_flag = true)]
struct Arguments {
    #[command(flatten)]
    settings: Settings,
}

/// What lives from a start to its end.
struct Running {
    site: Arc<Site>,
    endpoint: Arc<dyn Endpoint>,
    registry: Arc<Registry>,
    routes: Router,
    stop: watch::Sender<bool>,
    tasks: AbortHandle,
    /// What its connections are told when it ends.
    code: Rc<Cell<u16>>,
}

impl Running {
    /// The endpoint of a WebSocket, unless it is refused.
    fn endpoint_at(&self, path: &str) -> Option<Arc<dyn Endpoint>> {
        if let Some(path) = path.strip_prefix(DIRECT) {
            return gateway::direct_endpoint(&self.site, &path.parse().ok()?);
        }
        if self.site.faults.blocks_client() {
            return None;
        }
        if path == "/cbqs" {
            return Some(Arc::clone(&self.endpoint));
        }
        let stream = self.registry.stream(&path.parse().ok()?)?;
        match self.site.hosted.wrapper(&stream.exchange.env.stream_id()) {
            Some(wrapper) => Some(wrapper),
            None => Some(stream),
        }
    }
}

/// A provider in memory.
#[wasm_bindgen]
pub struct Provider {
    host: String,
    settings: Settings,
    catalog: Arc<dyn Catalog>,
    running: Option<Running>,
}

/// An HTTP response.
#[wasm_bindgen]
pub struct Answer {
    /// Its status.
    pub status: u16,
    headers: Vec<String>,
    body: Vec<u8>,
}

#[wasm_bindgen]
impl Answer {
    /// Names and values in turns.
    #[wasm_bindgen(getter)]
    pub fn headers(&self) -> Vec<String> {
        self.headers.clone()
    }

    /// Its body.
    #[wasm_bindgen(getter)]
    pub fn body(&self) -> Vec<u8> {
        self.body.clone()
    }
}

fn thrown(error: impl std::fmt::Display) -> JsError {
    JsError::new(&format!("{error:#}"))
}

#[wasm_bindgen]
impl Provider {
    /// Starts one that is reached at `host`, with the arguments of `serve`. Without a folder it stays in memory.
    ///
    /// # Errors
    /// A sentence about the argument that is wrong.
    #[wasm_bindgen(constructor)]
    pub fn new(host: String, arguments: Vec<String>, folder: Option<Folder>) -> Result<Provider, JsError> {
        let arguments = ["--data", "memory"].map(str::to_owned).into_iter().chain(arguments);
        let Arguments { settings } = Arguments::try_parse_from(arguments).map_err(thrown)?;
        if settings.writer > 0 && settings.encrypted {
            return Err(thrown("The writer has no key for an encrypted stream. Leave out --writer."));
        }
        let catalog: Arc<dyn Catalog> = match folder {
            Some(folder) => Arc::new(DataFolder::new(folder)),
            None => Arc::new(MemoryCatalog::default()),
        };
        let mut provider = Self { host, settings, catalog, running: None };
        provider.start()?;
        Ok(provider)
    }

    /// Begins the next epoch; nothing where it runs already.
    ///
    /// # Errors
    /// When a database cannot be opened.
    pub fn start(&mut self) -> Result<(), JsError> {
        if self.running.is_some() {
            return Ok(());
        }
        let (stop, closing) = watch::channel(false);
        let clock = Clock::Host(Arc::new(Page));
        let hosted = Hosted::new(&self.settings);
        let options = Options {
            address: self.host.clone(),
            operator_tokens: Vec::new(),
            max_streams: MAX_STREAMS,
            idle_ms: None,
            streams: self.settings.options(),
            cors: cors(),
            catalog: Arc::clone(&self.catalog),
            backups: None,
            spawn: spawn_local,
            sockets: |_, _| Router::new(),
            decorator: hosted.decorator(),
            clock: clock.clone(),
        };
        let registry = Registry::open(options).map_err(thrown)?;
        let root = Arc::clone(registry.root());
        let site = Site::open_beside(hosted, &self.settings, root, clock, &self.host, closing).map_err(thrown)?;
        let site = Arc::new(site);
        let (tasks, registration) = AbortHandle::new_pair();
        let running = Abortable::new(
            writer::run_beside(Arc::clone(&site), self.settings.block_ms, self.settings.writer),
            registration,
        );
        spawn_local(async move {
            // It ends when it is killed.
            let _ = running.await;
        });
        let endpoint: Arc<dyn Endpoint> = Arc::new(Wrapper::new(site.served()));
        let routes = registry
            .routes(Router::new(), router(Arc::clone(&site), Arc::clone(&endpoint), Router::new(), &self.settings));
        let routes = gateway::before(routes, Arc::clone(&site), |_, _| Router::new(), self.settings.control);
        self.running = Some(Running { site, endpoint, registry, routes, stop, tasks, code: Rc::new(Cell::new(AWAY)) });
        Ok(())
    }

    /// Ends it as SIGKILL ends a process: what was only provisional is lost.
    ///
    /// # Errors
    /// When a database cannot be released.
    pub fn kill(&mut self) -> Result<(), JsError> {
        if let Some(running) = self.running.take() {
            running.code.set(LOST);
            running.tasks.abort();
            running.stop.send_replace(true);
            running.registry.release().map_err(thrown)?;
        }
        Ok(())
    }

    /// JSON that says which faults and lies since the start have reached a client. Undefined while it does not run.
    pub fn record(&self) -> Option<String> {
        Some(demo::record(&self.running.as_ref()?.site).to_json())
    }

    /// Ends it as SIGTERM ends a process. The promise resolves when every record is durable.
    pub fn stop(&mut self) -> js_sys::Promise {
        let running = self.running.take();
        wasm_bindgen_futures::future_to_promise(async move {
            if let Some(Running { site, registry, stop, tasks, .. }) = running {
                let closed = site.exchange.broker.close().await.and(registry.close().await);
                tasks.abort();
                stop.send_replace(true);
                closed.and(registry.release()).map_err(thrown)?;
            }
            Ok(wasm_bindgen::JsValue::UNDEFINED)
        })
    }

    /// Answers a request; undefined while it does not run.
    pub fn answer(
        &self,
        method: &str,
        path: &str,
        headers: Vec<String>,
        body: Vec<u8>,
    ) -> Result<js_sys::Promise, JsError> {
        let mut request = Request::builder().method(method).uri(path);
        for pair in headers.chunks_exact(2) {
            request = request.header(&pair[0], &pair[1]);
        }
        let request = request.body(Body::from(body)).map_err(thrown)?;
        let running = self.running.as_ref().map(|running| (running.routes.clone(), running.stop.subscribe()));
        Ok(wasm_bindgen_futures::future_to_promise(async move {
            let Some((routes, mut stop)) = running else { return Ok(wasm_bindgen::JsValue::UNDEFINED) };
            let answered = tokio::select! {
                _ = stop.wait_for(|stop| *stop) => return Ok(wasm_bindgen::JsValue::UNDEFINED),
                Ok(response) = routes.oneshot(request) => response,
            };
            let status = answered.status().as_u16();
            let headers = answered.headers().iter();
            let headers = headers.filter_map(|(name, value)| Some([name.as_str(), value.to_str().ok()?]));
            let headers = headers.flatten().map(str::to_owned).collect();
            let body = to_bytes(answered.into_body(), usize::MAX).await.map_err(thrown)?.to_vec();
            Ok(Answer { status, headers, body }.into())
        }))
    }

    /// Opens a WebSocket: `told` is given each message, and at last the code that it closes with. Undefined while it does
    /// not run or accepts none.
    pub fn connect(&self, told: Function, path: Option<String>, origin: Option<String>) -> Option<Connection> {
        let path = path.unwrap_or_else(|| "/cbqs".into());
        let running = self.running.as_ref()?;
        if origin.is_some_and(|origin| !origin.parse().is_ok_and(|origin| is_loopback(&origin))) {
            return None;
        }
        Some(web_socket::open(running.endpoint_at(&path)?, Rc::clone(&running.code), told))
    }
}
