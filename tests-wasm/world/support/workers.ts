/** Watches and breaks the worker of a tab. */
import type { Tab } from "./device.js";

/** Raises an error that nothing catches. The default is that of a panic in WebAssembly. */
export function throwInWorker(tab: Tab, error: Error = new WebAssembly.RuntimeError("unreachable")): void {
  tab.workers[0].scope.dispatchEvent(Object.assign(new Event("error"), { error }));
}

/** The calls of one method that the page posts from now on, grouped by message. */
export function callsTo(tab: Tab, method: string): { args: unknown[] }[][] {
  const messages = [];
  tab.workers[0].scope.addEventListener("message", ({ data }: MessageEvent) => {
    const calls = [data.message].flat().filter((call) => call?.name === method);
    if (calls.length > 0) messages.push(calls);
  });
  return messages;
}

/** The messages that the worker posts from now on. */
export function messagesFrom(tab: Tab): unknown[] {
  const [{ scope }, messages] = [tab.workers[0], []];
  const { postMessage } = scope;
  scope.postMessage = (data): void => {
    messages.push(data.message);
    postMessage(data);
  };
  return messages;
}
