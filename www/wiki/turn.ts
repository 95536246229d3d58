/** Long work in short turns: typing and drawing go first. */

/** A part of a frame, of which sixty come in a second. */
const SHARE_MS = 4;
/** A page that is never idle gets there as well. */
const LATEST_MS = 100;

/** Whether the browser says when a page is idle: WebKit does not. */
let saysIdle = false;
globalThis.requestIdleCallback?.(() => (saysIdle = true));

export class Turn {
  #begun = performance.now();

  /** Work that a person waits for takes longer turns. */
  constructor(private readonly shareMs = SHARE_MS) {}

  /** Resolves at once while this turn is short, else when the browser has time for the next one. */
  async share(): Promise<void> {
    if (performance.now() - this.#begun < this.shareMs) return;
    await (globalThis.document?.hidden ? afterOthers() : whenIdle());
    this.#begun = performance.now();
  }
}

function whenIdle(): Promise<unknown> {
  return new Promise((resolve) => {
    setTimeout(resolve, saysIdle ? LATEST_MS : SHARE_MS);
    globalThis.requestIdleCallback?.(resolve);
  });
}

/** Once everything that waits already had its turn. A hidden page draws nothing, and its timers come once a second. */
function afterOthers(): Promise<unknown> {
  return new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = (event) => {
      port1.close();
      resolve(event);
    };
    port2.postMessage(null);
  });
}
