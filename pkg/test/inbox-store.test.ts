import { expect, test, vi } from "vitest";
import { InboxStore } from "../src/inbox/inbox-store.js";
import { UserStore } from "../src/keys/user-store.js";

vi.mock("../src/cbqs/page/access.js", () => ({ rightsOf: () => ({ lanes: "all" }) }));

const cursor = (step: number) => `${step.toString(16).padStart(32, "0")}.0`;
const news = (step: number, lane: string) => ({
  cursor: cursor(step),
  isReset: false,
  rows: [{ lane, unread: step, mark: "", end: "", companionEnd: "" }],
  begun: [],
  denied: [],
});

async function twoTabs() {
  const store = new UserStore({ database: "remuda", user: "ada", storage: "memory" });
  const open = () => new InboxStore({ store, streamId: "s", table: () => store.table() } as never);
  await open().take(news(1, "a"));
  const tabs = [open(), open()];
  for (const tab of tabs) await tab.states([]);
  const reload = async () => {
    const { cursor, states } = await open().states(["a"]);
    return [cursor, states[0].unread];
  };
  return { tabs, reload };
}

test("the stored cursor does not pass news that a slower tab has overwritten", async () => {
  const { tabs, reload } = await twoTabs();
  const [quick, slow] = tabs;
  await quick.take(news(3, "a"));
  await slow.take(news(2, "a"));
  await quick.take(news(4, "b"));
  expect(await reload()).toEqual([cursor(2), 2]);

  await slow.take(news(4, "a"));
  await quick.take(news(5, "b"));
  expect(await reload()).toEqual([cursor(5), 4]);
});

test("two tabs that get the same news both move the cursor", async () => {
  const { tabs, reload } = await twoTabs();
  for (const step of [2, 3]) for (const tab of tabs) await tab.take(news(step, "a"));
  await tabs[1].take(news(4, "b"));
  expect(await reload()).toEqual([cursor(4), 3]);
});
