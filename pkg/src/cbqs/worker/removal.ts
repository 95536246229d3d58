/** The worker's side of a sign-out in a page that can no longer load the client's own module. */
import type { Client } from "../../../generated/client/remuda_client.js";
import type { Service } from "../../runtime/service.js";

export type RemovalMethods = Pick<typeof Client, "removeLeftovers" | "unsentLanes">;

/** A service without a network or other tabs. */
export function removalService({ removeLeftovers, unsentLanes }: RemovalMethods): Service {
  const nothing = async (): Promise<void> => undefined;
  let close!: () => void;
  const closed = new Promise<void>((resolve) => {
    close = resolve;
  });
  const methods = { idempotent: {}, once: { removeLeftovers, unsentLanes }, leader: {} };
  return {
    key: "",
    methods,
    lead: () => closed,
    poll: nothing,
    receive: nothing,
    tabJoined: nothing,
    online: nothing,
    close,
  };
}
