/** The worker threads of one client, as the supervisor's workers. They run one after another, because they share files. */
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import type { Location } from "../../node/storage/sqlite.js";
import type { FromWorker, ToWorker } from "../../runtime/service.js";
import type { WorkerLike } from "../../runtime/supervisor.js";
import type { WorkerThread } from "../types.js";

/** How long a thread gets to close its files. */
const STOP_MS = 5_000;

/** `start` comes before all others. */
export type ToThread = { type: "start"; location: Location | null } | { type: "stop" } | ToWorker;

export class Threads {
  /** Resolves after every thread so far has exited. */
  ended: Promise<void> = Promise.resolve();
  readonly #create: () => unknown;
  readonly #location: Location | null;
  readonly #used = new WeakSet<WorkerThread>();

  constructor(create: () => unknown, location: Location | null) {
    this.#create = create;
    this.#location = location;
  }

  spawn(): WorkerLike {
    const thread = this.#create() as WorkerThread;
    if (typeof thread?.on !== "function")
      throw RemudaError.from(invalid("worker", "a function that returns a Worker of node:worker_threads", thread));
    if (this.#used.has(thread))
      throw RemudaError.client("client/invalid-argument", "`worker` must return a new Worker on every call");
    this.#used.add(thread);
    const exited = new Promise<void>((resolve) => thread.on("exit", () => resolve()));
    const started = this.ended.then(() => thread.postMessage({ type: "start", location: this.#location }));
    this.ended = started.then(() => exited);
    const post = (message: ToThread): Promise<void> => started.then(() => thread.postMessage(message));
    let isServing = false;
    const worker: WorkerLike = {
      onmessage: null,
      onerror: null,
      postMessage: (message) => void post(message).catch(fail),
      terminate: () => {
        const timer = setTimeout(() => thread.terminate(), isServing ? STOP_MS : 0);
        void exited.then(() => clearTimeout(timer));
        void post({ type: "stop" });
      },
    };
    const fail = (error: unknown): void => worker.onerror?.({ message: String(error) });
    thread.on("message", (data) => {
      isServing = true;
      worker.onmessage?.({ data: data as FromWorker });
    });
    thread.on("error", fail);
    void exited.then(() => fail(new Error("the thread ended; its script must call `serveTopics` or `serveMls`")));
    return worker;
  }
}
