/** One worker for all of a page's streams. Each client gets a handle that behaves as a worker of its own. */
import { RetainedFiles } from "./retained-files.js";
import type { Envelope, WorkerMessage } from "./service.js";
import type { WorkerLike } from "./supervisor.js";

/** `prepare` starts the worker while the page still waits for its options. `discard` ends it unless a client uses it. */
export type SharedWorker = [prepare: () => void, take: () => WorkerLike, discard: () => void];

/** Only the end of a worker frees all memory of its closed clients, so it takes no new ones after this many. */
const MAX_CLOSED = 32;

/**
 * A worker ends with its last client. After a sign-out, and after a client has broken in it, new clients get
 * a new worker. A trap breaks all of its clients, because they share one WebAssembly instance.
 */
export function sharedWorker(start: () => WorkerLike): SharedWorker {
  let current: { take(): WorkerLike; discard(): void } | undefined;
  const open = (): NonNullable<typeof current> => {
    const worker = start() as Worker;
    const handles = new Map<number, WorkerLike>();
    let ids = 0;
    const retire = (): void => {
      if (current === shared) current = undefined;
      if (!handles.size) worker.terminate();
    };
    const shared = {
      discard: (): void => void (handles.size || retire()),
      take(): WorkerLike {
        const client = ++ids;
        const handle: WorkerLike = {
          onmessage: null,
          onerror: null,
          postMessage: (message) => handles.has(client) && worker.postMessage({ client, message }),
          retire,
          terminate() {
            handles.delete(client);
            worker.postMessage({ client });
            if (!handles.size || ids - handles.size >= MAX_CLOSED) retire();
          },
        };
        handles.set(client, handle);
        return handle;
      },
    };
    worker.onmessage = (event: MessageEvent<Envelope<WorkerMessage>>) => {
      // A message without an envelope is about the whole worker.
      const { client, message: data = event.data as never as WorkerMessage } = event.data;
      if (data.type === "script") RetainedFiles.of(take).script ??= data.script;
      if (data.type === "broken") retire();
      const isForAll = !client || (data.type === "broken" && data.error.code === "client/trap");
      for (const [id, handle] of handles) if (isForAll || id === client) handle.onmessage?.({ data });
    };
    worker.onerror = (event) => {
      retire();
      for (const handle of handles.values()) handle.onerror?.(event);
    };
    return shared;
  };
  const prepare = (): NonNullable<typeof current> => (current ??= open());
  const take = (): WorkerLike => prepare().take();
  return [prepare, take, () => current?.discard()];
}
