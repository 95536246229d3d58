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

const observers = new WeakMap<EventTarget, (type: string) => void>();

/** Calls `added` with the type of each listener that is added to `target`. */
export function observeListeners(target: EventTarget, added: (type: string) => void): void {
  observers.set(target, added);
}

/** At run time it is an `EventTarget` that works inside a `Proxy`. */
export const TypedEventTarget = class extends EventTarget {
  constructor() {
    super();
    allowProxy(this);
  }

  override addEventListener(...args: Parameters<EventTarget["addEventListener"]>): void {
    super.addEventListener(...args);
    observers.get(this)?.(args[0]);
  }
} as new <Events>() => TypedEventTarget<Events>;
