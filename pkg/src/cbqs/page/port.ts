/** What a feature may ask of a client's worker. It cannot start, stop or halt the worker, or change its grant and keys. */
import type { Layer, Link, Supervisor } from "../../runtime/supervisor.js";
import type { StreamMethods } from "../worker/methods.js";

type Unchecked = "verifyHistory" | "verifySnapshot" | "verifyStretch";
type Private =
  Unchecked | "halt" | "useGrant" | "addDataKey" | "shareAccess" | "publishKeyBatch" | "uploadKeyBatch" | "append";
type Offered = Exclude<keyof StreamMethods, Private>;

/** The calls that one feature needs. */
export type Port<Calls extends Offered> = Pick<Supervisor<Pick<StreamMethods, Calls>>, "call">;

/** The port of a feature that stands between the client and its worker. */
export type LayerPort = Pick<Supervisor, "use">;

/** The compiler shows this text at a call through {@link ClientPort}. */
type Undeclared = "Assign `remuda.port` to a `Port` that names the calls of this feature.";

/** Every feature may read the worker's state. Calls compile only through a {@link Port} or a {@link LayerPort}. */
export interface ClientPort extends Readonly<Pick<Supervisor, "online" | "isClosed" | "generation">> {
  call<Name extends Offered>(
    this: Undeclared,
    name: Name,
    args: Parameters<StreamMethods[Name]>,
    signal?: AbortSignal,
  ): Promise<Awaited<ReturnType<StreamMethods[Name]>>>;
  use(this: Undeclared, layer: Layer): Link;
}
