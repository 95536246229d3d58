import type { AsyncLocalStorage } from "node:async_hooks";

/**
 * A value that follows a task through the calls that the task makes.
 * A browser has no `AsyncLocalStorage`, so there the value lasts only until the task's first `await`.
 */
export class AsyncContext<Value> {
  readonly #storage = newStorage<Value>();
  #synchronous: Value | undefined;
  #tasks = 0;

  get current(): Value | undefined {
    return this.#synchronous ?? this.#storage?.getStore();
  }

  async run<T>(value: Value, task: () => Promise<T>): Promise<T> {
    this.#tasks += 1;
    try {
      return await this.#start(value, task);
    } finally {
      this.#tasks -= 1;
      // In Node 20, an enabled storage slows every promise of the process. Other runtimes lack that state.
      if (this.#tasks === 0 && this.#storage && "enabled" in this.#storage) this.#storage.disable();
    }
  }

  #start<T>(value: Value, task: () => T): T {
    if (this.#storage) return this.#storage.run(value, task);
    const outer = this.#synchronous;
    this.#synchronous = value;
    try {
      return task();
    } finally {
      this.#synchronous = outer;
    }
  }
}

function newStorage<Value>(): AsyncLocalStorage<Value> | undefined {
  const hooks = globalThis.process?.getBuiltinModule?.("node:async_hooks");
  return hooks && new hooks.AsyncLocalStorage<Value>();
}
