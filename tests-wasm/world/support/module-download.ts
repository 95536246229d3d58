import type { Tab } from "./device.js";

/** Delays a tab's downloads of WebAssembly until `released` resolves. Resolves when the first one starts. */
export function holdModules({ realm: { scope } }: Tab, released: Promise<unknown>): Promise<void> {
  const { fetch } = scope;
  return new Promise((started) => {
    scope.fetch = (input: RequestInfo | URL, init?: RequestInit): Promise<Response> => {
      if (!String(input).endsWith(".wasm")) return fetch(input, init);
      started();
      return released.then(() => fetch(input, init));
    };
  });
}
