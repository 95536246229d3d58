import type { ClientEvent } from "../cbqs/events.js";
import type { LayerPort } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import type { AccessCache } from "./cache.js";

/** Returns whether another tab has followed the client's stream to a successor. */
export async function haltIfMoved(remuda: Remuda, cache: AccessCache | null): Promise<boolean> {
  if (!(await cache?.hasLeft(remuda.session.streamId))) return false;
  if (remuda.ended) return true;
  const error = RemudaError.client("client/stream-changed");
  remuda.report(error);
  await remuda.halt(error);
  return true;
}

/**
 * A tab that has followed its stream to a successor takes the unsent appends out of the old outbox.
 * To a tab that is still on the old stream, they look dismissed, and its application might append them again.
 * That tab must therefore halt before its tickets learn of it.
 */
export function watchMovedAppends(port: LayerPort, check: () => Promise<unknown>): void {
  const link = port.use({
    send: (name: string, args: unknown[]): Promise<unknown> => link.call(name, args),
    deliver(event: ClientEvent): void {
      if (event.type === "forgotten" || (event.type === "append" && event.failure?.code === "outbox/withdrawn"))
        void check().then(() => link.deliver(event));
      else link.deliver(event);
    },
  });
}
