/** What a feature may ask of a client's worker. It cannot start, stop or halt the worker, or change its grant and keys. */
import type { Supervisor } from "../runtime/supervisor.js";
import type { StreamMethods } from "./methods.js";

type Private = "halt" | "useGrant" | "addDataKey" | "shareAccess" | "publishKeyBatch" | "uploadKeyBatch" | "append";

export type Port = Readonly<
  Pick<Supervisor<Omit<StreamMethods, Private>>, "call" | "use" | "online" | "isClosed" | "generation">
>;
