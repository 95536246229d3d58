//! Making every tool available, idempotently, from package registries alone where nothing else can be reached.
//!
//! A tool is a [`Step`]: `find` answers quickly whether it is there, `make` does the long work once. Commands ask
//! [`Setup`] for just the tools that they use; `cargo xtask setup` asks for all.

mod bindgen;
mod browser;
mod cache;
mod nats;
mod nginx;
mod node;
mod postgres;
mod sqlite;
mod systemd;
mod wasm_target;
mod zig;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context, Result};

pub use self::browser::{Browser, Engine};
pub use self::node::NodeTools;
pub use self::wasm_target::WasmToolchain;
pub use self::zig::Zig;
use crate::step::timed;
use crate::workspace::Workspace;

/// One tool that has to be available.
trait Step {
    /// What a caller needs to use the tool.
    type Tool;
    /// What the progress lines call it.
    const NAME: &'static str;
    /// What making it does, and about how long that takes.
    const WORK: &'static str;

    /// The tool, if it is there already. Quick: it runs before every command.
    fn find(&self) -> Result<Option<Self::Tool>>;

    /// Makes the tool available.
    fn make(&self) -> Result<Self::Tool>;
}

/// Hands out tools, making those that are missing.
pub struct Setup<'a> {
    workspace: &'a Workspace,
}

impl<'a> Setup<'a> {
    /// Nothing is looked for until a tool is asked for.
    pub fn new(workspace: &'a Workspace) -> Self {
        Self { workspace }
    }

    /// Makes every tool available.
    pub fn everything(&self) -> Result<()> {
        self.wasm_toolchain()?;
        self.sqlite()?;
        self.postgres()?;
        Engine::ALL.iter().try_for_each(|engine| match engine {
            Engine::Chromium => self.chromium().map(drop),
            Engine::Firefox => self.firefox().map(drop),
            Engine::Webkit => self.webkit().map(drop),
        })?;
        self.bindgen_test_runner()?;
        self.bindgen().map(drop)
    }

    /// A compiler that builds for wasm32.
    pub fn wasm_toolchain(&self) -> Result<WasmToolchain> {
        ready(&wasm_target::WasmTarget { root: &self.workspace.root })
    }

    /// The path of `wasm-bindgen`.
    pub fn bindgen(&self) -> Result<PathBuf> {
        ready(&bindgen::Bindgen { root: &self.workspace.root, program: bindgen::GENERATOR })
    }

    /// The path of `wasm-bindgen-test-runner`.
    pub fn bindgen_test_runner(&self) -> Result<PathBuf> {
        ready(&bindgen::Bindgen { root: &self.workspace.root, program: bindgen::TEST_RUNNER })
    }

    /// Node.js and the installed npm packages.
    pub fn node(&self) -> Result<NodeTools> {
        ready(&node::NodePackages { root: &self.workspace.root })
    }

    /// Makes `better-sqlite3` loadable.
    pub fn sqlite(&self) -> Result<()> {
        ready(&sqlite::Sqlite { root: &self.workspace.root, node: self.node()? })
    }

    /// The path of a Chrome-family browser.
    pub fn chromium(&self) -> Result<PathBuf> {
        ready(&browser::Chromium)
    }

    /// The path of Chromium's headless shell, where it is installed and the user names no browser.
    pub fn headless_shell(&self) -> Result<Option<PathBuf>> {
        let names = ["chromium-headless-shell", "chrome-headless-shell"];
        browser::locate("HEADLESS_SHELL", if std::env::var_os("CHROMIUM").is_some() { &[] } else { &names })
    }

    /// The path of the NATS server.
    pub fn nats(&self) -> Result<PathBuf> {
        ready(&nats::Nats)
    }

    /// The path of nginx.
    pub fn nginx(&self) -> Result<PathBuf> {
        ready(&nginx::Nginx)
    }

    /// The folder of PostgreSQL's programs.
    pub fn postgres(&self) -> Result<PathBuf> {
        ready(&postgres::Postgres)
    }

    /// Puts `systemd-analyze` on `PATH`.
    pub fn systemd_analyze(&self) -> Result<()> {
        ready(&systemd::SystemdAnalyze)
    }

    /// The linker of the Linux programs that ship.
    pub fn zig(&self) -> Result<Zig> {
        ready(&zig::ZigPackages)
    }

    /// Firefox and its driver.
    pub fn firefox(&self) -> Result<Browser> {
        ready(&browser::Firefox)
    }

    /// WebKitGTK and its driver.
    pub fn webkit(&self) -> Result<Browser> {
        ready(&browser::Webkit)
    }
}

fn ready<S: Step>(step: &S) -> Result<S::Tool> {
    // Several threads may need one tool. The first makes it, and the others wait.
    static TURNS: Mutex<BTreeMap<&str, Arc<Mutex<()>>>> = Mutex::new(BTreeMap::new());
    let turn = Arc::clone(TURNS.lock().unwrap_or_else(PoisonError::into_inner).entry(S::NAME).or_default());
    let _held = turn.lock().unwrap_or_else(PoisonError::into_inner);
    let context = || format!("setting up: {}", S::NAME);
    if let Some(tool) = step.find().with_context(context)? {
        return Ok(tool);
    }
    eprintln!("[setup] {}: {}", S::NAME, S::WORK);
    timed(S::NAME, || step.make().with_context(context))
}
