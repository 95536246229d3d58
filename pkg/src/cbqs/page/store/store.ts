import { toId } from "../../../common/arguments.js";
import type { SnapshotStore } from "../../store/types.js";
import type { Port } from "../port.js";
import type { Remuda } from "../remuda.js";

/** The default store: the routes under `/snapshots` of the connection's node. Each request proves the current grant. */
export function httpSnapshotStore(remuda: Remuda): SnapshotStore {
  const port: Port<"getSnapshot" | "putSnapshot"> = remuda.port;
  return {
    get: async (lane) => port.call("getSnapshot", [toId(lane, "lane")]),
    put: async (lane, snapshot) => port.call("putSnapshot", [toId(lane, "lane"), snapshot]),
  };
}
