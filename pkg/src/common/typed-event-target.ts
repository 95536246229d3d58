import { allowProxy } from "./proxy.js";

/** An `EventTarget` whose listeners get the event type that `Events` has under their name. */
export interface TypedEventTarget<Events> extends EventTarget {
  /** Adds a listener. Events from before this call are not repeated. */
  addEventListener<Name extends keyof Events>(
    type: Name,
    listener: (event: Events[Name]) => void,
    options?: boolean | AddEventListenerOptions,
  ): void;
  addEventListener(
    type: string,
    listener: EventListenerOrEventListenerObject | null,
    options?: boolean | AddEventListenerOptions,
  ): void;
}

/** At run time it is an `EventTarget` that works inside a `Proxy`. */
export const TypedEventTarget = class extends EventTarget {
  constructor() {
    super();
    allowProxy(this);
  }
} as new <Events>() => TypedEventTarget<Events>;
