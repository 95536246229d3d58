/** Yjs documents in an editor. */
import { RemudaProvider } from "remuda/yjs";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";
import { connectPackage } from "../../pages/breadth/package.js";
import { Progress } from "../../pages/breadth/progress.js";
import { range } from "../../pages/breadth/workload.js";
import { type Run, scenario } from "../../support/breadth/scenario.js";
import { NODE, PAGE, withFloor } from "../../support/breadth/sides.js";
import { editingTrace } from "../../support/editing-trace.js";

const KEYSTROKES = 20;
const SIDES = [withFloor("y-websocket, page", PAGE), withFloor("y-websocket, Node", NODE)];

/** Resolves when the server has the document. Remuda then has a snapshot of it. */
async function share(run: Run, name: string, doc: Y.Doc): Promise<void> {
  const teammate = await run.site.teammate(run.side, await run.site.stream(name));
  if (run.side.client === "plain") {
    const options = { WebSocketPolyfill: teammate.WebSocket, disableBc: true };
    const provider = new WebsocketProvider(run.site.servers.yjs.replace("http", "ws"), name, doc, options);
    run.cleanups.push(
      () => provider.destroy(),
      () => doc.destroy(),
    );
    await new Promise((synced) => provider.once("sync", synced));
  } else {
    const remuda = await connectPackage(teammate);
    run.cleanups.push(
      () => remuda.close(),
      () => doc.destroy(),
    );
    await new RemudaProvider(remuda, name, doc).whenArchived();
  }
}

scenario("documents, editor", 5_000, SIDES, async (run) => {
  const [name, doc] = [run.unique("document"), new Y.Doc()];
  const text = doc.getText();
  for (const [at, deleted, inserted] of editingTrace(run.size)) {
    text.delete(at, deleted);
    text.insert(at, inserted);
  }
  await share(run, name, doc);
  const length = new Progress();
  text.observe(() => length.set(text.length));

  const device = await run.device("documents", await run.site.stream(name));
  const yjsServer = run.site.lines.yjs.url.replace("http", "ws");
  await run.measure("A new client's first text, after N edits", device, () =>
    device.do.open(name, text.length, yjsServer),
  );
  async function typeOnDevice(): Promise<void> {
    const goal = text.length + 1;
    await device.do.type();
    await length.reach(goal);
  }
  await typeOnDevice();
  await run.measureEach("An own keystroke, after N edits", KEYSTROKES, device, async () => {
    for (const _ of range(KEYSTROKES)) await typeOnDevice();
  });
  await run.measureEach("A teammate's keystroke, after N edits", KEYSTROKES, device, async () => {
    for (const _ of range(KEYSTROKES)) {
      text.insert(0, "y");
      await device.do.shows(text.length);
    }
  });
});
