// The demo's pages, by the names of their bundles.

/** A first `cargo xtask demo` serves these as soon as it can. They need only the WebAssembly provider. */
export const FIRST_PAGES = { lanes: "index.html", audit: "audit.html", wiki: "wiki.html" };

/** These need protocols that only the native provider serves. */
export const LATER_PAGES = { watchtower: "watchtower.html", bps: "bps.html", chat: "chat.html" };
