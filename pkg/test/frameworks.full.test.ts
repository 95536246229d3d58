// @vitest-environment happy-dom
/** A small editor in Vue and one in Svelte. Each keeps the client and the provider in its framework's reactive state. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { compile } from "svelte/compiler";
import { expect, onTestFinished, test } from "vitest";
import { createApp, h, reactive } from "vue";
import * as Y from "yjs";
import { connect } from "../dist/node.js";
import { startProvider } from "../dist/testing/node.js";
import { RemudaProvider } from "../dist/yjs.js";

const SVELTE = `<script>
  let { open } = $props();
  const page = $state({ ...open(), text: "", saved: "" });
  page.provider.doc.on("update", () => (page.text = page.provider.doc.getText().toJSON()));
  async function save() {
    page.provider.doc.getText().insert(0, "typed");
    await page.provider.whenDurable();
    const ticket = $state(await page.remuda.append({ lane: "chat", payload: "saved" }));
    await ticket.durable;
    page.saved = ticket.state;
  }
</script>
<button onclick={save}>{page.text} {page.saved}</button>`;

const FRAMEWORKS = {
  async vue(target: HTMLElement, open) {
    const page = reactive({ ...open(), text: "", ticket: null, saved: "" });
    page.provider.doc.on("update", () => Object.assign(page, { text: page.provider.doc.getText().toJSON() }));
    const save = async () => {
      page.provider.doc.getText().insert(0, "typed");
      await page.provider.whenDurable();
      page.ticket = await page.remuda.append({ lane: "chat", payload: "saved" });
      await page.ticket.durable;
      page.saved = page.ticket.state;
    };
    createApp(() => h("button", { onClick: save }, `${page.text} ${page.saved}`)).mount(target);
  },
  async svelte(target: HTMLElement, open) {
    const folder = join(import.meta.dirname, "../node_modules/.svelte");
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "source.js"), `${compile(SVELTE, {}).js.code}\nexport { mount } from "svelte";`);
    // In Node, `svelte` resolves to the build that renders on a server.
    const output = { file: join(folder, "editor.mjs") };
    await build({ input: join(folder, "source.js"), platform: "browser", logLevel: "silent", output });
    const { default: Editor, mount } = await import(output.file);
    mount(Editor, { target, props: { open } });
  },
};

test.each(["vue", "svelte"])("an editor in %s saves an edit and an append", async (name) => {
  const server = await startProvider();
  onTestFinished(() => server.close());
  window.happyDOM.setURL(server.url);
  const [remuda, doc] = [await connect(server.url), new Y.Doc()];
  onTestFinished(() => remuda.close({ discard: true }).then(() => doc.destroy()));
  const target = document.body.appendChild(document.createElement("main"));
  await FRAMEWORKS[name](target, () => ({ remuda, provider: new RemudaProvider(remuda, "page", doc) }));
  target.querySelector("button").click();
  await expect.poll(() => target.textContent, { timeout: 30_000 }).toBe("typed durable");
});
