//! `cargo xtask demo`: builds what the pages need and serves them.
//!
//! The native provider takes minutes to compile. A first run therefore serves the wiki, the auditor and the first page
//! with the WebAssembly provider, and builds the rest meanwhile. The native provider then takes over the ports and the data.

use std::io::stdin;
use std::path::PathBuf;

use anyhow::{Context, Result};

use crate::artefacts::{self, Modules};
use crate::demo_providers::{Program, Providers};
use crate::setup::Setup;
use crate::step::{join, timed};
use crate::workspace::Workspace;
use crate::{native, pages, stamp};

/// With this variable the demo always starts as a first run does, and changes providers only after a line or the end of
/// its standard input. The `demo` suite needs that to see both stages on a machine of any speed.
pub const HOLD: &str = "REMUDA_DEMO_HOLD";
/// Printed when the second stage is built.
pub const BUILT: &str = "The other pages are built. Changing to the native provider.";

/// Provider options that the caller's arguments override.
const DEFAULTS: [(&str, &str); 2] = [("--data", ".cache/demo"), WRITER];
/// Records per second in the stream of the first page.
const WRITER: (&str, &str) = ("--writer", "20");
/// An option that only the native provider has.
const FEED_RATE: (&str, &str) = ("--feed-rate", "1");

/// Serves until interrupted. `arguments` go to the provider that serves the pages.
pub fn run(workspace: &Workspace, setup: &Setup, arguments: &[String]) -> Result<()> {
    let given: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let arguments = with_defaults(&given, &DEFAULTS);
    let data = value(&arguments, "--data").context("`--data` needs a folder")?.trim_end_matches('/');
    // The WebAssembly provider cannot see the lock of a native one on a data folder. None runs before it is built.
    let is_first_run = !workspace.target.join("debug").join(native::DEV_PROVIDER).exists();
    let is_held = std::env::var_os(HOLD).is_some();
    if (is_first_run || is_held) && names_only_places(&given) {
        return run_in_stages(workspace, setup, &arguments, data, is_held);
    }
    let provider = build_everything(workspace, setup)?;
    let arguments = with_defaults(&arguments, &[("--pages", pages::PAGES), FEED_RATE]);
    let providers = Providers::start(workspace, Program::Native(&provider), &arguments, data)?;
    announce(&providers);
    providers.serve()
}

fn run_in_stages(workspace: &Workspace, setup: &Setup, arguments: &[&str], data: &str, is_held: bool) -> Result<()> {
    let folder = workspace.target.join("demo-pages").join(stamp::fingerprint(&[data]));
    pages::build_first_pages(workspace, setup, &folder)?;
    let served = folder.to_str().context("the path of the target folder is not UTF-8")?;
    let arguments = with_defaults(arguments, &[("--pages", served)]);
    let first = Providers::start(workspace, Program::WebAssembly, &arguments, data)?;
    announce(&first);
    println!("The wiki, the auditor and the first page work now. The other pages are still building.\n");

    let provider = build_everything(workspace, setup)?;
    println!("{BUILT}");
    if is_held {
        stdin().read_line(&mut String::new())?;
    }
    // `--listen` may have asked for any free port.
    let address = first.address.to_string();
    let arguments = with_defaults(&["--listen", &address, "--data", data, "--pages", served], &[WRITER, FEED_RATE]);
    first.stop()?;
    // The first build's files stay, because a page that is open may still load them.
    artefacts::install(&workspace.root.join(pages::PAGES), &folder)?;
    let providers = Providers::start(workspace, Program::Native(&provider), &arguments, data)?;
    println!("\nEvery page works now, at http://{address}/. Press Ctrl-C to stop.");
    providers.serve()
}

fn announce(providers: &Providers) {
    println!("\nOpen http://{}/ in a browser. Press Ctrl-C to stop.", providers.address);
}

/// Builds every page, and returns the path of the native provider.
fn build_everything(workspace: &Workspace, setup: &Setup) -> Result<PathBuf> {
    artefacts::build(workspace, setup, Modules::Quick)?;
    let provider = || timed("provider", || native::build(workspace, native::DEV_PROVIDER));
    Ok(join(provider, || pages::bundle_pages(workspace, setup))?.0)
}

/// Whether the arguments are only `--listen` and `--data`. Any other option may need the native provider.
fn names_only_places(arguments: &[&str]) -> bool {
    let is_place = |flag: &str| ["--listen", "--data"].contains(&flag);
    match arguments {
        [] => true,
        [flag, _, rest @ ..] if is_place(flag) => names_only_places(rest),
        [joined, rest @ ..] => {
            joined.split_once('=').is_some_and(|(flag, _)| is_place(flag)) && names_only_places(rest)
        }
    }
}

/// `arguments`, after those `defaults` whose flag they lack.
fn with_defaults<'a>(arguments: &[&'a str], defaults: &[(&'a str, &'a str)]) -> Vec<&'a str> {
    let is_given = |flag: &str| arguments.iter().any(|argument| argument.split('=').next() == Some(flag));
    let missing = defaults.iter().copied().filter(|(flag, _)| !is_given(flag));
    missing.flat_map(<[&str; 2]>::from).chain(arguments.iter().copied()).collect()
}

/// The value of `FLAG VALUE` or `FLAG=VALUE`.
fn value<'a>(arguments: &[&'a str], flag: &str) -> Option<&'a str> {
    let separate = arguments.iter().copied().skip_while(|argument| *argument != flag).nth(1);
    separate.or_else(|| arguments.iter().find_map(|argument| argument.strip_prefix(flag)?.strip_prefix('=')))
}

#[cfg(test)]
mod tests {
    use super::{names_only_places, value, with_defaults, DEFAULTS};

    #[test]
    fn any_option_but_the_address_and_the_data_waits_for_the_native_provider() {
        assert!(names_only_places(&[]));
        assert!(names_only_places(&["--listen", "127.0.0.1:0", "--data=here"]));
        for arguments in [&["--data", "here", "--feed-rate", "2"][..], &["--lie=withhold-record"], &["--help"]] {
            assert!(!names_only_places(arguments), "{arguments:?}");
        }
    }

    #[test]
    fn an_argument_replaces_its_default() {
        let arguments = with_defaults(&["--data=here"], &DEFAULTS);
        assert_eq!(arguments, ["--writer", "20", "--data=here"]);
        assert_eq!((value(&arguments, "--data"), value(&arguments, "--writer")), (Some("here"), Some("20")));
    }
}
