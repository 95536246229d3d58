// @vitest-environment happy-dom
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { expect, onTestFinished, test } from "vitest";
import { connect, type Remuda } from "../dist/node.js";
import { useAccess, useMessages } from "../dist/react.js";
import { startProvider } from "../dist/testing/node.js";

const PATIENCE = { timeout: 30_000 };

interface Latest {
  chat?: ReturnType<typeof useMessages<number>>;
  rights?: ReturnType<typeof useAccess>;
}

function Chat({ remuda, latest }: { remuda: Remuda; latest: Latest }): null {
  const chat = useMessages(remuda, "chat", { from: { last: 2 }, parse: (value) => Number(value) });
  Object.assign(latest, { chat, rights: useAccess(remuda) });
  return null;
}

test("useMessages lists, pages and appends, and useAccess gives the rights", async () => {
  const provider = await startProvider({ class: "standard" });
  onTestFinished(() => provider.close());
  window.happyDOM.setURL(provider.url);
  const remuda = await connect(provider.url);
  onTestFinished(() => remuda.close({ discard: true }));
  for (const payload of ["0", "1", "not JSON", "2"]) await (await remuda.append({ lane: "chat", payload })).durable;

  const latest: Latest = {};
  const root = createRoot(document.createElement("main"));
  root.render(
    <StrictMode>
      <Chat remuda={remuda} latest={latest} />
    </StrictMode>,
  );
  onTestFinished(() => root.unmount());
  const shown = () => latest.chat?.messages.map(({ data }) => data);

  await expect.poll(shown, PATIENCE).toEqual([1, 2]);
  expect(latest.chat.skipped).toMatchObject([{ reason: "invalid" }]);
  const [first] = latest.chat.messages;
  await latest.chat.append(3);
  await expect.poll(shown, PATIENCE).toEqual([1, 2, 3]);
  await latest.chat.loadEarlier();
  await expect.poll(shown, PATIENCE).toEqual([0, 1, 2, 3]);
  expect(latest.chat.messages[1]).toBe(first);
  await expect.poll(() => latest.rights?.verbs, PATIENCE).toContain("APPEND");

  await remuda.halt(new Error("halted"));
  await expect.poll(() => latest.rights, PATIENCE).toMatchObject({ role: null, verbs: [] });
});
