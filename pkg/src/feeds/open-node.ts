/** Opens feeds and broadcasts in Node, in the threads and storage folders of the other clients. */
import { toOptions } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { SharedModule } from "../common/shared-module.js";
import { readWasm } from "../node/files.js";
import { openClient } from "../node/open.js";
import type { StorageOptions } from "../runtime/source-types.js";
import type { Spawn } from "../runtime/supervisor.js";

const wasm = new SharedModule(() => readWasm("feeds"));

export async function openInNode<Options extends StorageOptions, Source extends { close(): Promise<void> }>(
  open: (options: Options, spawn: Spawn) => Promise<Source>,
  options: Options,
): Promise<Source> {
  const given = toOptions(options);
  const module = await wasm.load().catch((thrown: unknown) => Promise.reject(RemudaError.from(thrown)));
  return openClient(given.storage, ({ storage, spawn }) => open({ ...given, storage }, () => spawn(module)));
}
