/** A Node process that runs the Node build of the package: a server, a bot or a command. */
import { AsyncLocalStorage } from "node:async_hooks";
import * as crypto from "node:crypto";
import { EventEmitter } from "node:events";
import * as fs from "node:fs";
import { createRequire } from "node:module";
import * as os from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { Clock } from "./clock.js";
import { clone } from "./clone.js";
import { fileSystem } from "./file-system.js";
import type { Link } from "./network.js";
import type { Random } from "./random.js";
import { Realm } from "./realm.js";
import { type Imports, PACKAGE, SCRIPTS, workerScript } from "./scripts.js";
import { Channels } from "./tabs.js";
import { webGlobals } from "./web.js";

const realRequire = createRequire(join(PACKAGE, "package.json"));

export class NodeProcess {
  skewMs = 0;
  /** The working directory, for relative paths. */
  cwd = process.cwd();
  readonly realm: Realm;
  /** The package, as this process has imported it. */
  readonly imports: Imports;
  readonly #channels = new Channels();
  readonly #storages: AsyncLocalStorage<unknown>[] = [];

  constructor(
    readonly clock: Clock,
    random: Random,
    readonly link: Link,
  ) {
    this.realm = this.#equip(new Realm(this, random), {});
    this.imports = SCRIPTS.node(this.realm);
  }

  /** Serves HTTP until the process ends. */
  serve(url: string, handler: (request: Request) => Promise<Response>): void {
    const fetch = (request: Request): Promise<Response> =>
      new Promise((resolve) => this.realm.at(this.clock.now, () => resolve(handler(request))));
    this.realm.onEnd(this.link.network.listen(url, { fetch }));
  }

  kill(): void {
    this.realm.end();
  }

  /** A task that never ends leaves its `AsyncLocalStorage` enabled, and that slows every promise of later worlds. */
  disableStorages(): void {
    for (const storage of this.#storages) storage.disable();
  }

  #absolute(path: fs.PathLike): fs.PathLike {
    return typeof path === "string" ? resolve(this.cwd, path) : path;
  }

  #equip(realm: Realm, thread: { parentPort?: Port; workerData?: unknown }): Realm {
    const { scope } = realm;
    const equip = this.#equip.bind(this);
    const storages = this.#storages;
    const hooks = {
      AsyncLocalStorage: class extends AsyncLocalStorage<unknown> {
        constructor() {
          super();
          storages.push(this);
        }
      },
    };
    Object.assign(scope, webGlobals(realm, this.link), {
      packageUrl: `${pathToFileURL(PACKAGE)}/`,
      process: Object.create(process, {
        env: { value: {} },
        cwd: { value: () => this.cwd },
        exit: { value: () => realm.end() },
        getBuiltinModule: { value: (name: string) => (name === "node:async_hooks" ? hooks : realRequire(name)) },
      }),
      setImmediate: (callback: () => void) => realm.at(this.clock.now, callback),
      BroadcastChannel: this.#channels.classFor(realm),
      require: (name: string) => modules[name] ?? realRequire(name),
    });
    const modules = {
      ws: { WebSocket: scope.WebSocket },
      "node:crypto": { ...crypto, webcrypto: scope.crypto, randomUUID: scope.crypto.randomUUID },
      "node:fs": {
        ...fs,
        openAsBlob: async (path: string) => new Blob([fs.readFileSync(path)]),
        readFileSync: (path: string, options?: BufferEncoding) => fs.readFileSync(this.#absolute(path), options),
        realpathSync: Object.assign((path: string) => fs.realpathSync(this.#absolute(path)), {
          native: fs.realpathSync.native,
        }),
      },
      "node:fs/promises": inTurns(realm, fileSystem(this)),
      "node:os": { ...os, availableParallelism: () => 1 },
      "node:timers/promises": {
        setTimeout: (ms: number) => new Promise((resolve) => scope.setTimeout(resolve, ms)),
        setImmediate: () => new Promise((resolve) => scope.setImmediate(resolve)),
      },
      "node:worker_threads": {
        ...thread,
        MessageChannel: class {
          readonly port1 = new Port(realm);
          readonly port2 = new Port(realm, this.port1);
        },
        Worker: class extends Port {
          threadId = 1;

          constructor(path: string, { workerData }: { workerData?: unknown }) {
            super(realm);
            const child = realm.spawn();
            equip(child, { parentPort: new Port(child, this), workerData });
            child.at(realm.host.clock.now, () => workerScript(path)(child));
            child.onEnd(() => {
              this.threadId = -1;
              realm.at(realm.host.clock.now, () => this.emit("exit", 0));
            });
          }
        },
      },
    };
    return realm;
  }
}

/** Makes each asynchronous method of an object wait for its turn. That includes those of a file handle that it returns. */
function inTurns<T extends object>(realm: Realm, target: T): T {
  const wrap = (result): unknown => (typeof result?.fd === "number" ? inTurns(realm, result) : result);
  const get = (_: T, name: string): unknown =>
    typeof target[name] === "function"
      ? (...args: unknown[]) => realm.perform(() => target[name](...args)).then(wrap)
      : target[name];
  return new Proxy({} as T, { get });
}

/** A `MessagePort`. Like Node's, it keeps its messages until it has a listener. */
class Port extends EventEmitter {
  #realm: Realm;
  #other: Port;
  readonly #messages: unknown[] = [];

  constructor(realm: Realm, other?: Port) {
    super();
    [this.#realm, this.#other] = [realm, other];
    if (other) other.#other = this;
    this.on("newListener", (name) => name === "message" && this.#messages.forEach(() => void this.#wake()));
  }

  postMessage(message, transfer: Port[] = []): void {
    for (const port of transfer) port.#realm = this.#other.#realm;
    this.#other.#messages.push(transfer.length > 0 ? message : clone(message));
    this.#other.#wake();
  }

  close(): void {
    for (const port of [this, this.#other]) port.#later(() => port.emit("close"));
  }

  ref(): void {}

  unref(): void {}

  #wake(): void {
    this.#later(
      () =>
        this.#messages.length > 0 && this.listenerCount("message") > 0 && this.emit("message", this.#messages.shift()),
    );
  }

  #later(callback: () => unknown): void {
    this.#realm.at(this.#realm.host.clock.now, callback);
  }
}
