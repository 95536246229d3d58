/** The parts of `remuda/admin` that differ between browsers and Node. */
import type * as Wasm from "../../generated/admin/remuda_admin.js";
import type { ClientApi } from "../client/api.js";
import type { Use } from "../common/lazy.js";
import type { StateStore } from "./state.js";

export interface Platform {
  use: Use<typeof Wasm>;
  client: Pick<ClientApi, "connect" | "generateMemberKey">;
  /** The store for a `state` that is a string. */
  store(name: string): StateStore;
}
