/** Runs hooks in a tab, under React's strict mode. */
import { createRequire } from "node:module";
import { Window } from "happy-dom";
import type { Tab } from "./device.js";
import { script } from "./scripts.js";

type Hooks = typeof import("remuda/react");
type Exports = { hooks: Hooks } & typeof import("react") & typeof import("react-dom/client");

const path = (name: string): string => JSON.stringify(createRequire(import.meta.url).resolve(name));
const load = await script<Exports>(
  "react",
  "browser",
  `export * as hooks from "./dist/react.js";
   export { createElement, StrictMode } from ${path("react")};
   export { createRoot } from ${path("react-dom/client")};`,
  // React's scheduler then uses the realm's timers.
  { "process.env.NODE_ENV": '"development"', MessageChannel: "undefined" },
);
const { document } = new Window();

/** `results` has the value of `use` in every render. */
export function renderHook<Result, Input>(tab: Tab, use: (hooks: Hooks, input: Input) => Result, input?: Input) {
  const { hooks, createElement, createRoot, StrictMode } = load(tab.realm);
  const [root, results] = [createRoot(document.createElement("main")), [] as Result[]];
  const Component = (props: { input: Input }): null => {
    results.push(use(hooks, props.input));
    return null;
  };
  const render = (input: Input): void =>
    root.render(createElement(StrictMode, null, createElement(Component, { input })));
  render(input);
  return { results, render, latest: () => results.at(-1), unmount: () => root.unmount() };
}
