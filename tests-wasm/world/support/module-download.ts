import type { Tab } from "./device.js";

/** Delays a tab's downloads of WebAssembly until `released` resolves. Resolves when the first one starts. */
export function holdModules({ realm: { scope } }: Tab, released: Promise<unknown>, suffix = ".wasm"): Promise<void> {
  const { fetch } = scope;
  return new Promise((started) => {
    scope.fetch = (input: RequestInfo | URL, init?: RequestInit): Promise<Response> => {
      if (!String(input).endsWith(suffix)) return fetch(input, init);
      started();
      return released.then(() => fetch(input, init));
    };
  });
}

/** The same for the client's module alone. The first reader's loads at once. */
export const holdClient = (tab: Tab, released: Promise<unknown>): Promise<void> =>
  holdModules(tab, released, "client_bg.wasm");
