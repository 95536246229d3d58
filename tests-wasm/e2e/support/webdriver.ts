/** Browsers that Playwright has no build of, driven by W3C WebDriver: https://www.w3.org/TR/webdriver2/ */
import type { ChildProcess } from "node:child_process";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Display, Engine } from "../../support/machine.mjs";
import { startDisplay } from "../../support/machine.mjs";
import { ROOT } from "./root.js";

/** The name of an element in an answer (§12.1). */
const ELEMENT = "element-6066-11e4-a52e-4f735466cecf";
const STARTS = 100;

interface Driver {
  program: string;
  capabilities(downloads: string): object;
}

const DRIVERS: Record<Exclude<Engine, "chromium">, Driver> = {
  firefox: {
    program: process.env["GECKODRIVER"] ?? "geckodriver",
    capabilities: (downloads) => {
      const { prefs } = (JSON.parse(readFileSync(join(ROOT, "webdriver.json"), "utf8")) as Record<"moz:firefoxOptions", { prefs: object }>)["moz:firefoxOptions"];
      const saving = { "browser.download.folderList": 2, "browser.download.dir": downloads };
      return { "moz:firefoxOptions": { binary: process.env["FIREFOX"] ?? "firefox-esr", args: ["-headless", "--width=1280", "--height=900"], prefs: { ...prefs, ...saving } } };
    },
  },
  webkit: {
    program: process.env["SAFARIDRIVER"] ?? "WebKitWebDriver",
    capabilities: () => ({ "webkitgtk:browserOptions": { binary: process.env["WEBKIT"] ?? "MiniBrowser", args: ["--automation"] } }),
  },
};

/** One browser. Its tabs take turns: WebDriver speaks to one at a time. */
export class DrivenBrowser {
  #turn: Promise<unknown> = Promise.resolve();
  #current: string | null = null;

  private constructor(
    private readonly driver: ChildProcess,
    private readonly display: Display | null,
    private readonly session: string,
  ) {}

  /** `downloads` is where Firefox puts what it saves. */
  static async start(engine: keyof typeof DRIVERS, downloads: string): Promise<DrivenBrowser> {
    const { program, capabilities } = DRIVERS[engine];
    const display = engine === "webkit" ? await startDisplay() : null;
    const port = await freePort();
    const environment = display ? { ...process.env, DISPLAY: display.name } : process.env;
    const driver = spawn(program, [`--port=${port}`], { stdio: "ignore", detached: true, env: environment });
    const url = `http://127.0.0.1:${port}/session`;
    for (let tries = 1; ; tries++) {
      try {
        const { sessionId } = (await ask("POST", url, { capabilities: { alwaysMatch: { ...capabilities(downloads), timeouts: { script: 280_000 } } } })) as { sessionId: string };
        return new DrivenBrowser(driver, display, `${url}/${sessionId}`);
      } catch (thrown) {
        // Until it listens.
        if (!(thrown instanceof TypeError) || tries === STARTS) throw thrown;
        await sleep(50);
      }
    }
  }

  async open(url: string): Promise<Tab> {
    const { handle } = (await this.#inTurn(() => ask("POST", `${this.session}/window/new`, { type: "tab" }))) as { handle: string };
    const tab = new Tab((method, path, body) => this.#in(handle, method, path, body));
    await tab.go(url);
    return tab;
  }

  async end(): Promise<void> {
    await ask("DELETE", this.session).catch(() => undefined);
    process.kill(-this.driver.pid!, "SIGKILL");
    this.display?.process.kill();
  }

  #in(handle: string, method: string, path: string, body?: object): Promise<unknown> {
    return this.#inTurn(async () => {
      if (this.#current !== handle) await ask("POST", `${this.session}/window`, { handle });
      this.#current = handle;
      return ask(method, `${this.session}/${path}`, body);
    });
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const turn = this.#turn.then(task);
    this.#turn = turn.catch(() => undefined);
    return turn;
  }
}

export class Tab {
  constructor(private readonly ask: (method: string, path: string, body?: object) => Promise<unknown>) {}

  async go(url: string): Promise<void> {
    await this.ask("POST", "url", { url });
  }

  /** Sent to the page as text: it can name nothing outside of itself. */
  async evaluate<A extends unknown[], T>(run: (...parameters: A) => T, ...parameters: A): Promise<T> {
    return (await this.ask("POST", "execute/sync", { script: `return (${run})(...arguments);`, args: parameters })) as T;
  }

  async click(selector: string): Promise<void> {
    await this.ask("POST", `element/${await this.#find(selector)}/click`, {});
  }

  /** Into a field, or the path of a file into one for files. */
  async fill(selector: string, text: string): Promise<void> {
    await this.ask("POST", `element/${await this.#find(selector)}/value`, { text });
  }

  /** Types where the focus is. Each key is text, or several that are held together. */
  async press(...keys: (string | string[])[]): Promise<void> {
    const key = (type: "keyDown" | "keyUp") => (value: string) => ({ type, value });
    const actions = keys.flatMap((held) =>
      typeof held === "string" ? [...held].flatMap((value) => [key("keyDown")(value), key("keyUp")(value)]) : [...held.map(key("keyDown")), ...[...held].reverse().map(key("keyUp"))],
    );
    await this.ask("POST", "actions", { actions: [{ type: "key", id: "keyboard", actions }] });
  }

  async #find(selector: string): Promise<string> {
    return ((await this.ask("POST", "element", { using: "css selector", value: selector })) as Record<string, string>)[ELEMENT]!;
  }
}

async function ask(method: string, url: string, body?: object): Promise<unknown> {
  const answer = await fetch(url, { method, ...(body && { body: JSON.stringify(body), headers: { "content-type": "application/json" } }) });
  const { value } = (await answer.json()) as { value: unknown };
  if (!answer.ok) throw new Error(`${method} ${url}: ${JSON.stringify(value).slice(0, 400)}`);
  return value;
}

async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => server.close(resolve));
  return port;
}
