// @vitest-environment happy-dom
/** The hooks of `react.md` and `yjs.md` run as written, on both stream classes. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import ts from "typescript";
import { expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import * as client from "../dist/node.js";
import * as hooks from "../dist/react.js";
import { startProvider } from "../dist/testing/node.js";
import * as documents from "../dist/yjs.js";

const PAGES = ["react", "yjs"].map((name) =>
  readFileSync(join(import.meta.dirname, `../docs/build/${name}.md`), "utf8"),
);
const MODULES = { remuda: client, "remuda/react": hooks, "remuda/yjs": documents, yjs: Y };
const PATIENCE = { timeout: 30_000 };

function Caller({ run }: { run(): void }): null {
  run();
  return null;
}

/** Renders the page's hook of that name, and returns a reader of its latest result. */
function render(name: string, ...args: unknown[]) {
  const code = PAGES.join("")
    .split(/^```\w*\n/m)
    .find((block) => block.includes(`function ${name}(`));
  const script = ts.transpile(code, { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 });
  const use = new Function("require", "exports", `${script}; return ${name};`)((from: string) => MODULES[from], {});
  let latest: ReturnType<typeof use>;
  const run = (): void => {
    latest = use(...args);
  };
  const root = createRoot(document.createElement("main"));
  root.render(
    <StrictMode>
      <Caller run={run} />
    </StrictMode>,
  );
  onTestFinished(() => root.unmount());
  return () => latest;
}

test.each(["fast", "standard"] as const)("on a %s stream", async (kind) => {
  const provider = await startProvider({ class: kind });
  onTestFinished(() => provider.close());
  window.happyDOM.setURL(provider.url);
  const other = await client.connect(provider.url);
  onTestFinished(() => other.close({ discard: true }));
  await (await (await other.messages("chat")).append("earlier")).durable;

  const chat = render("useChat");
  await expect.poll(() => chat()?.messages, PATIENCE).toMatchObject([{ data: "earlier" }]);
  await chat().append("mine");
  await expect.poll(chat, PATIENCE).toMatchObject({
    messages: [{ data: "earlier" }, { data: "mine" }],
    list: [{ state: "confirmed" }, { state: "confirmed" }],
    error: null,
  });

  const page = render("usePage", other, "page");
  await expect.poll(() => page()?.doc, PATIENCE).toBeDefined();
  page().doc.getText().insert(0, "typed");
  const refused = { isSaved: false, error: { code: "provider/verification-mode-incompatible" } };
  await expect.poll(page, PATIENCE).toMatchObject(kind === "fast" ? { isSaved: true, error: null } : refused);
});
