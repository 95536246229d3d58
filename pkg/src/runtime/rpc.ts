/** Calls over any message channel. Pages, workers and tabs all use it. */
import type { ErrorData } from "../common/error.js";
import { errorData, WorkerError } from "../common/worker-error.js";

export interface Call {
  type: "call";
  id: number;
  name: string;
  args: unknown[];
}

export type Reply = { type: "result"; id: number; value: unknown } | { type: "error"; id: number; error: ErrorData };

/** Functions by name. Arguments and results must be structured clones. */
export type Methods = Record<string, (...args: never[]) => unknown>;

export function invoke(methods: Methods, name: string, args: unknown[]): unknown {
  const method = Object.hasOwn(methods, name) ? methods[name] : undefined;
  if (!method) throw WorkerError.client("client/invalid-argument", `there is no method ${name}`);
  return method(...(args as never[]));
}

/** Runs a call and sends its reply. A result that cannot be sent becomes an error. */
export async function respond({ id }: Call, run: () => unknown, send: (reply: Reply) => void): Promise<void> {
  try {
    send({ type: "result", id, value: await run() });
  } catch (thrown) {
    send({ type: "error", id, error: errorData(thrown) });
  }
}

/** The calling side. It retains each call until its reply, so that a new peer can be given the unanswered ones. */
export class Caller {
  readonly #send: (call: Call) => void;
  readonly #pending = new Map<number, { call: Call; resolve(value: unknown): void; reject(error: unknown): void }>();
  #ids = 0;

  constructor(send: (call: Call) => void) {
    this.#send = send;
  }

  /** Whether any call is unanswered. */
  get isWaiting(): boolean {
    return this.#pending.size > 0;
  }

  call<T>(name: string, args: unknown[]): Promise<T> {
    const call: Call = { type: "call", id: this.#ids++, name, args };
    return new Promise((resolve, reject) => {
      this.#pending.set(call.id, { call, resolve, reject });
      this.trySend(call);
    });
  }

  receive(reply: Reply): void {
    const pending = this.#pending.get(reply.id);
    this.#pending.delete(reply.id);
    if (reply.type === "result") pending?.resolve(reply.value);
    else pending?.reject(new WorkerError(reply.error));
  }

  /** Rejects the unanswered calls that match, or all. */
  reject(error: unknown, matches: (call: Call) => boolean = () => true): void {
    for (const [id, { call, reject }] of this.#pending) {
      if (!matches(call)) continue;
      this.#pending.delete(id);
      reject(error);
    }
  }

  /** Sends every unanswered call again, in order. */
  resend(): void {
    for (const { call } of [...this.#pending.values()]) this.trySend(call);
  }

  /** Rejects a call if `send` throws for it. A batch that cannot be sent is sent call by call. */
  trySend(call: Call | Call[], send = this.#send): void {
    try {
      send(call as Call);
    } catch (thrown) {
      if (Array.isArray(call)) return void call.map((one) => this.trySend(one, send));
      const details = `the arguments of ${call.name} must be plain data: ${thrown}`;
      this.reject(WorkerError.client("client/invalid-argument", details, thrown), (other) => other === call);
    }
  }
}

/** Methods of a generated class as free functions, with their generated types. */
export function bind<T, Name extends keyof T>(target: T, ...names: Name[]): Pick<T, Name> {
  const bound = names.map((name) => [name, (...args: never[]) => (target[name] as Methods[string])(...args)]);
  return Object.fromEntries(bound);
}
