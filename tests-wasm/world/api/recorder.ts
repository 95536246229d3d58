/** Notes which public calls the world's own code makes. A call that the package makes itself does not count. */
import { type Imports, SCRIPTS } from "../support/scripts.js";
import type { Surface } from "./surface.js";

type Callable = (...args: unknown[]) => unknown;

const isPlain = (value: unknown): value is Record<string, unknown> => value?.constructor === Object;

/** The package's scripts are named `world:…`. */
function isCalledByPackage(callee: Callable): boolean {
  const trace = { stack: "" };
  Error.captureStackTrace(trace, callee);
  return /\bworld:\w+:\d/.test(trace.stack.split("\n")[1] ?? "");
}

export class Recorder {
  /** In the notation of `Surface.names`. */
  readonly played = new Set<string>();
  readonly #watched = new WeakSet<object>();

  constructor(private readonly surface: Surface) {}

  /** Watches every page and process that starts during `work`. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    const { page, node } = SCRIPTS;
    SCRIPTS.page = (realm) => this.#watchImports(page(realm));
    SCRIPTS.node = (realm) => this.#watchImports(node(realm));
    return work().finally(() => Object.assign(SCRIPTS, { page, node }));
  }

  #watchImports(imports: Imports): Imports {
    const exportOf = (entry: string, name: string): unknown => {
      const value = imports[entry][name];
      return entry !== "Y" && typeof value === "function" ? this.#spy(`${entry}.${name}`, value) : value;
    };
    const moduleOf = (entry: string): object =>
      new Proxy({ ...imports[entry] }, { get: (_, name) => exportOf(entry, String(name)) });
    return new Proxy(imports, { get: (_, entry) => moduleOf(String(entry)) });
  }

  #spy(name: string, original: Callable): Callable {
    const apply = (target: Callable, receiver: unknown, args: unknown[]): unknown => {
      if (!this.played.has(name) && !isCalledByPackage(apply)) this.played.add(name);
      for (const options of args.filter(isPlain)) this.#noteOptions(name, options);
      return this.#watch(Reflect.apply(target, receiver, args));
    };
    const construct = (target: Callable, args: unknown[]): object => {
      this.played.add(name);
      return this.#watch(Reflect.construct(target, args), name.split(".")[1]);
    };
    return new Proxy(original, { apply, construct });
  }

  #noteOptions(call: string, options: Record<string, unknown>): void {
    for (const [name, value] of Object.entries(options))
      if (value !== undefined) this.played.add(`${call}({ ${name} })`);
    const { authorize } = options;
    if (typeof authorize !== "function") return;
    options.authorize = (request: Request): unknown => {
      const admission = authorize(request);
      for (const [name, value] of Object.entries(isPlain(admission) ? admission : {}))
        if (value !== undefined) this.played.add(`Admission.${name}`);
      return admission;
    };
  }

  /** Follows a result. It returns the same object, because the package recognises its own promises and clients. */
  #watch<T>(value: T, exportedAs?: string): T {
    if (typeof value !== "object" || value === null || this.#watched.has(value)) return value;
    this.#watched.add(value);
    // The caller gets the rejection.
    if (value instanceof Promise) void Promise.allSettled([value.then((result) => this.#watch(result))]);
    else if ("done" in value && "value" in value) this.#watch(value.value);
    else {
      const type = exportedAs ?? this.#typeOf(value);
      for (const method of this.surface.methods.get(type) ?? ["next"])
        if (typeof value[method] === "function") {
          const spy = this.#spy(`${type}.${method}`, value[method]);
          Object.defineProperty(value, method, { value: spy, configurable: true, writable: true });
        }
    }
    return value;
  }

  /** An instance has the name of its class. Any other object has the largest interface that it fits. */
  #typeOf(value: object): string | undefined {
    const name = value.constructor?.name;
    if (name && name !== "Object" && name !== "EventTarget") return name;
    const fitting = [...this.surface.methods].filter(([, methods]) => [...methods].every((it) => it in value));
    return fitting.sort(([, one], [, other]) => other.size - one.size)[0]?.[0];
  }
}
