import type { ClientEvent } from "../cbqs/events.js";
import type { LayerPort } from "../cbqs/port.js";

/**
 * A tab that has followed its stream to a successor takes the unsent appends out of the old outbox.
 * To a tab that is still on the old stream, they look dismissed, and its application might append them again.
 * That tab must therefore halt before its tickets learn of it.
 */
export function watchMovedAppends(port: LayerPort, haltIfMoved: () => Promise<unknown>): void {
  const link = port.use({
    send: (name: string, args: unknown[]): Promise<unknown> => link.call(name, args),
    deliver(event: ClientEvent): void {
      if (event.type === "forgotten" || (event.type === "append" && event.failure?.code === "outbox/withdrawn"))
        void haltIfMoved().then(() => link.deliver(event));
      else link.deliver(event);
    },
  });
}
