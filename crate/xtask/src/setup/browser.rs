//! The browsers of the tests, one of each engine, and what drives them: named by the environment, found where packages
//! put them, or installed with apt.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{bail, ensure, Context, Result};
use clap::ValueEnum;

use super::{cache, Step};
use crate::process;

/// What compiles and lays out a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Engine {
    /// Of Chromium.
    Chromium,
    /// Of Firefox.
    Firefox,
    /// Of WebKitGTK, nearest to Safari.
    Webkit,
}

impl Engine {
    /// Each.
    pub const ALL: [Self; 3] = [Self::Chromium, Self::Firefox, Self::Webkit];
}

/// A browser and its WebDriver server.
pub struct Browser {
    /// The browser itself.
    pub program: PathBuf,
    /// What drives it.
    pub driver: PathBuf,
}

/// A Chrome-family browser. Playwright drives it, so it needs no WebDriver server.
pub(super) struct Chromium;

impl Step for Chromium {
    type Tool = PathBuf;
    const NAME: &'static str = "Chromium";
    const WORK: &'static str = "apt-get install chromium (about a minute)";

    fn find(&self) -> Result<Option<PathBuf>> {
        let names =
            ["google-chrome", "google-chrome-stable", "chromium", "chromium-browser", "chrome", "microsoft-edge"];
        let macos = ["Google Chrome", "Chromium", "Microsoft Edge"]
            .map(|name| PathBuf::from(format!("/Applications/{name}.app/Contents/MacOS/{name}")));
        Ok(locate("CHROMIUM", &names)?.or(macos.into_iter().find(|file| is_program(file))))
    }

    fn make(&self) -> Result<PathBuf> {
        let advice = "install Chrome, Chromium or Edge, and put it on PATH or set CHROMIUM to its path";
        // Only Debian has the second package.
        apt_install(&["chromium", "chromium-headless-shell"])
            .or_else(|_| apt_install(&["chromium"]))
            .context(advice)?;
        self.find()?.context(advice)
    }
}

/// Firefox.
pub(super) struct Firefox;

const GECKODRIVER: &str = "0.37.1";

impl Firefox {
    fn program() -> Result<Option<PathBuf>> {
        locate("FIREFOX", &["firefox-esr", "firefox"])
    }

    /// Where its driver is kept for this user.
    fn installed() -> Result<PathBuf> {
        let (os, arch) = (env::consts::OS, env::consts::ARCH);
        Ok(cache::dir()?.join(format!("geckodriver-{GECKODRIVER}-{arch}-{os}")))
    }
}

impl Step for Firefox {
    type Tool = Browser;
    const NAME: &'static str = "Firefox";
    const WORK: &'static str =
        "apt-get install firefox-esr (about a minute), compiling its driver (3 minutes, once per user)";

    fn find(&self) -> Result<Option<Browser>> {
        let kept = Self::installed()?.join("bin/geckodriver");
        let driver = locate("GECKODRIVER", &["geckodriver"])?.or_else(|| is_program(&kept).then_some(kept));
        Ok(Self::program()?.zip(driver).map(|(program, driver)| Browser { program, driver }))
    }

    fn make(&self) -> Result<Browser> {
        let advice = "install Firefox and geckodriver, and put both on PATH or name them by FIREFOX and GECKODRIVER";
        if Self::program()?.is_none() {
            apt_install(&["firefox-esr"]).context(advice)?;
        }
        if let Some(browser) = self.find()? {
            return Ok(browser);
        }
        cache::install(&Self::installed()?, |staged, build| {
            let mut cargo = Command::new("cargo");
            cargo.args(["install", "geckodriver", "--version", GECKODRIVER, "--locked", "--no-track", "--root"]);
            process::run(cargo.arg(staged).arg("--target-dir").arg(build))
        })
        .context(advice)?;
        self.find()?.context(advice)
    }
}

/// WebKit's own browser for tests. It needs a display: one that nobody sees is made for it.
pub(super) struct Webkit;

impl Step for Webkit {
    type Tool = Browser;
    const NAME: &'static str = "WebKit";
    const WORK: &'static str = "apt-get install webkit2gtk-driver xvfb (about a minute)";

    fn find(&self) -> Result<Option<Browser>> {
        let program = locate("WEBKIT", &["MiniBrowser"])?.or_else(mini_browser);
        let driver = locate("SAFARIDRIVER", &["WebKitWebDriver"])?;
        let browser = program.zip(driver).map(|(program, driver)| Browser { program, driver });
        Ok(browser.filter(|_| on_path("Xvfb").is_some()))
    }

    fn make(&self) -> Result<Browser> {
        let advice = "install WebKitGTK's MiniBrowser and WebKitWebDriver, or name them by WEBKIT and SAFARIDRIVER, and put Xvfb on PATH";
        apt_install(&["webkit2gtk-driver", "xvfb"]).context(advice)?;
        self.find()?.context(advice)
    }
}

/// It belongs to its library, in a folder that no `PATH` has: `/usr/lib/x86_64-linux-gnu/webkit2gtk-4.1`.
fn mini_browser() -> Option<PathBuf> {
    let inside = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let libraries = inside("/usr/lib".into()).chain(["/usr/lib".into(), "/usr/libexec".into()]);
    let named = |dir: &PathBuf| dir.file_name().is_some_and(|name| name.to_string_lossy().starts_with("webkit"));
    libraries.flat_map(inside).filter(named).map(|dir| dir.join("MiniBrowser")).find(|file| is_program(file))
}

pub(super) fn apt_install(packages: &[&str]) -> Result<()> {
    if on_path("apt-get").is_none() {
        bail!("there is no apt-get to install {} with", packages.join(" "));
    }
    // A failing update is no reason to stop: the lists may be good enough.
    if let Err(error) = process::run(apt_get()?.args(["-q", "update"])) {
        eprintln!("[setup] {error:#}; going on with the package lists that are there");
    }
    process::run(apt_get()?.args(["-q", "install", "-y", "--no-install-recommends"]).args(packages))
}

fn apt_get() -> Result<Command> {
    let root = process::output(Command::new("id").arg("-u"))?.trim() == "0";
    let mut command = Command::new(if root { "env" } else { "sudo" });
    if !root {
        command.arg("env");
    }
    command.args(["DEBIAN_FRONTEND=noninteractive", "apt-get", "-o", "DPkg::Lock::Timeout=600"]);
    Ok(command)
}

/// The program that the variable names, else the first of `names` on `PATH`.
pub(super) fn locate(variable: &str, names: &[&str]) -> Result<Option<PathBuf>> {
    if let Some(path) = env::var_os(variable).filter(|path| !path.is_empty()) {
        let path = PathBuf::from(path);
        ensure!(path.is_file(), "{variable} names {}, which is not a file", path.display());
        return Ok(Some(path));
    }
    Ok(names.iter().find_map(|name| on_path(name)))
}

pub(super) fn on_path(name: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH")?;
    env::split_paths(&path).map(|dir| dir.join(name)).find(|file| is_program(file))
}

fn is_program(file: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    file.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0)
}
