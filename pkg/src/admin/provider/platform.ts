/** The parts of `remuda/admin` that differ between browsers and Node. */
import type * as Wasm from "../../../generated/admin/remuda_admin.js";
import type { ClientApi } from "../../client/api.js";
import type { Use } from "../../common/lazy.js";
import type { OwnerKeys } from "../base/keys.js";
import type { StateStore, StoreFactory } from "../state/state.js";

export interface StateOfKeys {
  keys: OwnerKeys;
  state?: StateStore | string;
}

export interface Platform extends StoreFactory {
  use: Use<typeof Wasm>;
  client: Pick<ClientApi, "connect" | "generateMemberKey">;
  /** Throws `admin/state-stale` if the project has had a state, and `state` is empty. */
  requireState(options: StateOfKeys): void;
  /** Records that the project has a state, for {@link requireState}. */
  recordState(options: StateOfKeys): void;
}
