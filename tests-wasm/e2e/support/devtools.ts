/**
 * A Chromium that is asked over its own pipe, and nothing else. Playwright has each message of each connection reported to it, of workers
 * too: where thousands come in a second, it holds up what is to be measured.
 */
import type { ChildProcess } from "node:child_process";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { CHROMIUM, CHROMIUM_ARGUMENTS } from "../../support/machine.mjs";

interface Message {
  id?: number;
  method?: string;
  params?: Record<string, unknown>;
  result?: object;
  error?: { message: string };
  sessionId?: string;
}

/** Of the format of `chrome://tracing`. */
export interface TraceEvent {
  name: string;
  ph: string;
  pid: number;
  tid: number;
  /** Microseconds. */
  ts: number;
  dur?: number;
  /** Of the processor. */
  tdur?: number;
  id2?: { local?: string };
  args: { event_latency?: { event_type: string } };
}

/** How much memory a worker has, in bytes. */
export interface Memory {
  /** Objects of JavaScript, after a collection. */
  heap: number;
  /** All that its WebAssembly has grown to: it never shrinks. */
  wasm: number;
}

/**
 * Before a worker begins: from then on `memories` has what its modules were given. To look for them later (`Runtime.queryObjects`) ends the
 * process of the page now and then, with a segmentation fault.
 */
const KEEP_MEMORIES = `
  globalThis.memories = [];
  for (const name of ["instantiate", "instantiateStreaming"]) {
    const instantiate = WebAssembly[name];
    WebAssembly[name] = async (...all) => {
      const made = await instantiate(...all);
      memories.push((made.instance ?? made).exports.memory);
      return made;
    };
  }
  WebAssembly.Instance = new Proxy(WebAssembly.Instance, {
    construct(Instance, all) {
      const made = new Instance(...all);
      memories.push(made.exports.memory);
      return made;
    },
  });`;

/** A browser with a profile of its own, on the disk as long as it runs. */
export class Devtools {
  #ids = 0;
  readonly #profile = mkdtempSync(join(tmpdir(), "remuda-devtools-"));
  readonly #answers = new Map<number, (message: Message) => void>();
  readonly #events = new Set<(message: Message) => void>();
  readonly #child: ChildProcess;

  constructor(flags: string[] = []) {
    const words = [...CHROMIUM_ARGUMENTS, ...flags, `--user-data-dir=${this.#profile}`, "--remote-debugging-pipe", "about:blank"];
    this.#child = spawn(CHROMIUM, words, { detached: true, stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"] });
    let rest = "";
    (this.#child.stdio[4] as Readable).setEncoding("utf8").on("data", (text: string) => {
      const messages = (rest + text).split("\0");
      rest = messages.pop() ?? "";
      for (const message of messages) this.#hear(JSON.parse(message) as Message);
    });
    // What is still waited for will not come.
    this.#child.once("exit", () => this.#answers.forEach((answer) => answer({ error: { message: "the browser has ended" } })));
  }

  #hear(message: Message): void {
    if (message.id === undefined) return this.#events.forEach((hear) => hear(message));
    this.#answers.get(message.id)?.(message);
    this.#answers.delete(message.id);
  }

  /** Calls a method of the DevTools protocol, in a session or in the browser. */
  async ask<Result = object>(method: string, params: object = {}, sessionId?: string): Promise<Result> {
    const id = ++this.#ids;
    const answer = new Promise<Message>((resolve) => this.#answers.set(id, resolve));
    (this.#child.stdio[3] as Writable).write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
    const { result, error } = await answer;
    if (error) throw new Error(`${method}: ${error.message}`);
    return result as Result;
  }

  /** Hears events of this name in a session, or of the browser. Answers with what ends it. */
  on<Params>(method: string, sessionId: string | undefined, hear: (params: Params) => void): () => void {
    const listener = (message: Message) => message.method === method && message.sessionId === sessionId && hear(message.params as Params);
    this.#events.add(listener);
    return () => this.#events.delete(listener);
  }

  /** The parameters of the next such event. */
  next<Params>(method: string, sessionId?: string): Promise<Params> {
    return new Promise((resolve) => {
      const off = this.on<Params>(method, sessionId, (params) => {
        off();
        resolve(params);
      });
    });
  }

  /** What the browser itself writes down while `run` goes on. */
  async trace(categories: readonly string[], run: () => Promise<void>): Promise<TraceEvent[]> {
    const events: TraceEvent[] = [];
    const off = this.on<{ value: TraceEvent[] }>("Tracing.dataCollected", undefined, ({ value }) => {
      for (const event of value) events.push(event);
    });
    await this.ask("Tracing.start", { traceConfig: { includedCategories: categories, excludedCategories: ["*"] }, transferMode: "ReportEvents" });
    await run();
    const complete = this.next("Tracing.tracingComplete");
    await this.ask("Tracing.end");
    await complete;
    off();
    return events;
  }

  /** `prelude` runs before the scripts of each document and worker. */
  async newPage(prelude = ""): Promise<DevtoolsPage> {
    const { targetId } = await this.ask<{ targetId: string }>("Target.createTarget", { url: "about:blank" });
    const { sessionId } = await this.ask<{ sessionId: string }>("Target.attachToTarget", { targetId, flatten: true });
    await this.ask("Page.enable", {}, sessionId);
    await this.ask("Page.addScriptToEvaluateOnNewDocument", { source: prelude }, sessionId);
    const workers: string[] = [];
    this.on<{ sessionId: string }>("Target.detachedFromTarget", sessionId, ({ sessionId }) => workers.splice(workers.indexOf(sessionId), 1));
    this.on<{ sessionId: string }>("Target.attachedToTarget", sessionId, ({ sessionId }) => {
      workers.push(sessionId);
      void this.ask("Runtime.evaluate", { expression: `${KEEP_MEMORIES}\n${prelude}` }, sessionId).then(() => this.ask("Runtime.runIfWaitingForDebugger", {}, sessionId));
    });
    await this.ask("Target.setAutoAttach", { autoAttach: true, waitForDebuggerOnStart: true, flatten: true }, sessionId);
    return new DevtoolsPage(this, targetId, sessionId, workers);
  }

  /** Ends it at once, and removes its profile. */
  async kill(): Promise<void> {
    this.#answers.clear();
    const { pid, exitCode, signalCode } = this.#child;
    if (pid !== undefined && exitCode === null && signalCode === null) {
      const exited = once(this.#child, "exit");
      process.kill(-pid, "SIGKILL");
      await exited;
    }
    rmSync(this.#profile, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** A page of it, with what the tests ask of a page of Playwright's. */
export class DevtoolsPage {
  constructor(
    private readonly browser: Devtools,
    private readonly targetId: string,
    private readonly sessionId: string,
    private readonly workers: string[],
  ) {}

  async goto(url: string): Promise<void> {
    const loaded = this.browser.next("Page.loadEventFired", this.sessionId);
    await this.browser.ask("Page.navigate", { url }, this.sessionId);
    await loaded;
  }

  /** Runs a function that uses nothing from around it, and answers with what it resolves to. */
  async evaluate<Result, Argument>(script: (argument: Argument) => Result | Promise<Result>, argument?: Argument): Promise<Result> {
    const expression = `(${script})(${JSON.stringify(argument)})`;
    type Evaluated = { result: { value: Result }; exceptionDetails?: { exception?: { description?: string } } };
    const options = { expression, awaitPromise: true, returnByValue: true };
    const { result, exceptionDetails } = await this.browser.ask<Evaluated>("Runtime.evaluate", options, this.sessionId);
    if (exceptionDetails) throw new Error(exceptionDetails.exception?.description ?? "the page has thrown");
    return result.value;
  }

  /** The value of an expression in the page, and in each of its workers. */
  evaluateEverywhere<Result>(expression: string): Promise<Result[]> {
    const evaluate = (id: string) => this.browser.ask<{ result: { value: Result } }>("Runtime.evaluate", { expression, returnByValue: true }, id);
    return Promise.all([this.sessionId, ...this.workers].map(async (id) => (await evaluate(id)).result.value));
  }

  /** Clicks into the middle of the first element that matches. */
  async click(selector: string): Promise<void> {
    const point = await this.evaluate((selector) => {
      const { left, top, width, height } = document.querySelector(selector)!.getBoundingClientRect();
      return { x: left + width / 2, y: top + height / 2 };
    }, selector);
    for (const type of ["mousePressed", "mouseReleased"]) {
      await this.browser.ask("Input.dispatchMouseEvent", { type, ...point, button: "left", clickCount: 1 }, this.sessionId);
    }
  }

  /** Types, a key each `everyMs`, whether or not the page has answered the one before. */
  async type(text: string, everyMs: number): Promise<void> {
    const answers: Promise<object>[] = [];
    for (const key of text) {
      const press = (type: string, more: object = {}) => this.browser.ask("Input.dispatchKeyEvent", { type, key, ...more }, this.sessionId);
      answers.push(press("keyDown", { text: key }), press("keyUp"));
      await sleep(everyMs);
    }
    await Promise.all(answers);
  }

  /** Of its newest worker. */
  async workerMemory(): Promise<Memory> {
    const worker = this.workers.at(-1);
    await this.browser.ask("HeapProfiler.collectGarbage", {}, worker);
    const { usedSize } = await this.browser.ask<{ usedSize: number }>("Runtime.getHeapUsage", {}, worker);
    const expression = "memories.reduce((sum, { buffer }) => sum + buffer.byteLength, 0)";
    const { result } = await this.browser.ask<{ result: { value: number } }>("Runtime.evaluate", { expression }, worker);
    if (!result.value) throw new Error("KEEP_MEMORIES has seen no WebAssembly memory in the worker.");
    return { heap: usedSize, wasm: result.value };
  }

  trace(categories: readonly string[], run: () => Promise<void>): Promise<TraceEvent[]> {
    return this.browser.trace(categories, run);
  }

  async close(): Promise<void> {
    await this.browser.ask("Target.closeTarget", { targetId: this.targetId });
  }
}
