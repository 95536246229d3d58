// Browsers of every engine: one is started with an address, does what its page does by itself, and can be killed at any moment.
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";

/** @typedef {"chromium" | "firefox" | "webkit"} Engine */
/** @typedef {{ program: string, arguments: string[], environment?: Record<string, string> }} Start */
/** @typedef {{ process: import("node:child_process").ChildProcess, name: string }} Display */

/** Whether this is `cargo xtask test --full`. */
export const FULL = process.env["REMUDA_FULL"] === "1";

/** The engines of the cross-browser tests. */
export const ENGINES = /** @type {readonly Engine[]} */ ((process.env["REMUDA_ENGINES"] ?? "chromium").split(","));

/** @type {{ "goog:chromeOptions": { args: string[] }, "moz:firefoxOptions": { prefs: object } }} */
const webdriver = JSON.parse(readFileSync(new URL("../../webdriver.json", import.meta.url), "utf8"));

/** Chromium refuses to start as root with its sandbox on. */
const chromiumSandbox = process.getuid?.() !== 0;

/** `cargo xtask` finds the browser and sets the variable. */
export const CHROMIUM = process.env["CHROMIUM"] ?? "";
if (!CHROMIUM) throw new Error("Run the tests with `cargo xtask test`, or set CHROMIUM to the path of a Chrome-family browser.");
const args = [...webdriver["goog:chromeOptions"].args, ...(chromiumSandbox ? [] : ["--no-sandbox"])];
/** For a browser that a test starts itself. Its address bar would otherwise load web pages of its own for each window. */
export const CHROMIUM_ARGUMENTS = [...args, "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI"];
/** For Playwright, which turns the sandbox off by default. */
export const LAUNCH_OPTIONS = { executablePath: CHROMIUM, args, chromiumSandbox };
/** For Playwright's temporary contexts. The headless shell is Chromium without its windows, and opens a page for far less processor time. */
export const SHELL_OPTIONS = { ...LAUNCH_OPTIONS, executablePath: process.env["HEADLESS_SHELL"] ?? CHROMIUM };

/** @type {Record<Engine, (profile: string, url: string, display: string) => Start>} */
const STARTS = {
  chromium: (profile, url) => ({
    program: CHROMIUM,
    arguments: [...CHROMIUM_ARGUMENTS, `--user-data-dir=${profile}`, "--hide-crash-restore-bubble", url],
  }),
  firefox: (profile, url) => {
    const preferences = Object.entries(webdriver["moz:firefoxOptions"].prefs);
    const lines = preferences.map(([name, value]) => `user_pref(${JSON.stringify(name)}, ${JSON.stringify(value)});\n`);
    writeFileSync(join(profile, "user.js"), lines.join(""));
    return { program: process.env["FIREFOX"] ?? "firefox-esr", arguments: ["-headless", "-no-remote", "-profile", profile, url] };
  },
  webkit: (profile, url, display) => ({
    program: process.env["WEBKIT"] ?? "MiniBrowser",
    arguments: [url],
    environment: {
      DISPLAY: display,
      HOME: profile,
      ...Object.fromEntries(["DATA", "CACHE", "CONFIG"].map((what) => [`XDG_${what}_HOME`, join(profile, what)])),
    },
  }),
};

/** What browsers of one engine share: a profile, and a display that nobody sees where the engine needs one. */
export class Machine {
  /** @type {string} */
  #profile;
  /** @type {Display | null} */
  #display;

  /**
   * Made by {@link Machine.start}.
   *
   * @param {Engine} engine
   * @param {string} profile
   * @param {Display | null} display
   */
  constructor(engine, profile, display) {
    this.engine = engine;
    this.#profile = profile;
    this.#display = display;
  }

  /**
   * @param {Engine} engine
   * @param {string} profile A directory.
   */
  static async start(engine, profile) {
    mkdirSync(profile, { recursive: true });
    return new Machine(engine, profile, engine === "webkit" ? await startDisplay() : null);
  }

  /**
   * Starts a browser over the profile. What it gives is `kill -9`, which resolves once it is dead.
   *
   * @param {string} url
   * @returns {() => Promise<void>}
   */
  open(url) {
    const { program, arguments: words, environment } = STARTS[this.engine](this.#profile, url, this.#display?.name ?? "");
    // A group of its own, so that its renderers die with it.
    const child = spawn(program, words, { detached: true, stdio: "ignore", env: { ...process.env, ...environment } });
    /** @type {Promise<void>} */
    const exited = new Promise((resolve, reject) => {
      child.once("exit", () => resolve());
      child.once("error", reject);
    });
    exited.catch(() => undefined);
    return async () => {
      if (child.pid !== undefined && child.exitCode === null && child.signalCode === null) process.kill(-child.pid, "SIGKILL");
      await exited;
    };
  }

  async end() {
    const display = this.#display?.process;
    if (!display) return;
    const exited = new Promise((resolve) => display.once("exit", resolve));
    display.kill();
    await exited;
  }
}

/**
 * On the first number that is free.
 *
 * @returns {Promise<Display>}
 */
export async function startDisplay() {
  const child = spawn("Xvfb", ["-displayfd", "3", "-screen", "0", "800x600x24", "-nolisten", "tcp"], { stdio: ["ignore", "ignore", "ignore", "pipe"] });
  const number = await new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("exit", (code) => reject(new Error(`Xvfb ended with ${code}`)));
    createInterface(/** @type {NodeJS.ReadableStream} */ (child.stdio[3])).once("line", resolve);
  });
  return { process: child, name: `:${number}` };
}
