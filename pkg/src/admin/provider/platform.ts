/** The parts of `remuda/admin` that differ between browsers and Node. */
import type * as Wasm from "../../../generated/admin/remuda_admin.js";
import type { ClientApi } from "../../client/api.js";
import type { Use } from "../../common/lazy.js";
import type { StoreFactory } from "../state/state.js";

export interface Platform extends StoreFactory {
  use: Use<typeof Wasm>;
  client: Pick<ClientApi, "connect" | "generateMemberKey">;
}
