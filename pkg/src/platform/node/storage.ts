/** Where feeds, broadcasts and their keys are stored in Node: in the threads and folders of the other clients. */
import { invalid, toOptions } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { SharedModule } from "../../common/shared-module.js";
import { readWasm } from "../../node/files.js";
import { openClient, withFolder } from "../../node/open.js";
import type * as Browser from "../browser/storage.js";

const wasm = new SharedModule(() => readWasm("feeds"));

export const openSource: typeof Browser.openSource = async (open, options) => {
  const given = toOptions(options);
  const module = await wasm.load().catch((thrown: unknown) => Promise.reject(RemudaError.from(thrown)));
  return openClient(given.storage, ({ storage, spawn, durable }) =>
    open(
      { ...given, storage },
      Object.assign(() => spawn(module), spawn),
      durable?.profile,
    ),
  );
};

/** The folder stays locked until the client calls `release`. */
export const openFolder: typeof Browser.openFolder = (storage, open) =>
  withFolder(storage, async ({ durable }) => {
    const release = durable.hold();
    return open(durable.profile, release).catch((thrown: unknown) => release().then(() => Promise.reject(thrown)));
  });

export const withProfile: typeof Browser.withProfile = async (storage, task) => {
  if (typeof storage !== "object")
    throw invalid("storage", "`{ path }` in Node, the folder that holds the key", storage);
  return withFolder(storage, ({ durable }) => task(durable.profile));
};

/** For a client that memory storage harms at the next start. `loss` says how. */
export const requireStorage: typeof Browser.requireStorage = (options, loss) => {
  if (toOptions(options).storage != null) return;
  throw RemudaError.client(
    "client/invalid-argument",
    `pass \`storage: { path }\`, or \`storage: "memory"\` if ${loss}`,
  );
};
