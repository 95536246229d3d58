/** The workers of feeds and broadcasts. The first starts when the page connects, so that opening one needs no download. */
import { RemudaError } from "../common/error.js";
import { preloaded } from "../common/lazy.js";
import { RetainedFiles } from "../runtime/retained-files.js";
import type { WorkerMessage } from "../runtime/service.js";
import type { WorkerLike } from "../runtime/supervisor.js";
import { requireBrowser } from "../runtime/supervisor.js";
import { compileFeeds } from "./load.js";

/** A started worker that no source has taken yet. */
let spare: Worker | undefined;

function startWorker(): Worker {
  requireBrowser();
  return new Worker(new URL("./worker.js", import.meta.url), { type: "module" });
}

/** Starts the worker of a feed, subscriber or publisher. */
export function spawnWorker(): WorkerLike {
  const worker = spare ?? startWorker();
  spare = undefined;
  return worker as WorkerLike;
}

/** Resolves once the worker's script has loaded. Later workers can start from its copy of that script. */
function startSpare(): Promise<void> {
  return new Promise((resolve, reject) => {
    const worker = startWorker();
    spare = worker;
    worker.addEventListener("message", ({ data }: MessageEvent<WorkerMessage>) => {
      if (data.type === "script") RetainedFiles.of(spawnWorker).script ??= data.script;
      resolve();
    });
    worker.addEventListener("error", (event) => {
      event.preventDefault();
      if (spare === worker) spare = undefined;
      reject(RemudaError.client("client/no-worker", event.message));
    });
  });
}

preloaded(startSpare);
preloaded(async () => RetainedFiles.of(spawnWorker).module("feeds", await compileFeeds()));
