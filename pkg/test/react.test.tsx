// @vitest-environment happy-dom
import "fake-indexeddb/auto";
import type { ReactNode } from "react";
import { StrictMode, act } from "react";
import type { Root } from "react-dom/client";
import { createRoot } from "react-dom/client";
import { renderToString } from "react-dom/server";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import * as Y from "yjs";
import type { Remuda } from "../src/cbqs/remuda.js";
import type { Item } from "../src/cbqs/types.js";
import { RemudaError } from "../src/common/error.js";
import { useConnection, useDocument, useItems, useOutbox, useStatus } from "../src/react.js";
import { RemudaProvider } from "../src/yjs.js";
import { Browser } from "./browser.js";
import { DURABLE, LANE, SPEC, record, settle, status } from "./fakes.js";

const KEY = `scoped-proofs:${LANE}`;
const ROOM = { document: LANE, awareness: "aa".repeat(32) };

Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: true });

let browser: Browser;
let root: Root;
let place: HTMLElement;
beforeEach(() => {
  browser = new Browser();
  place = document.createElement("main");
  root = createRoot(place);
});
afterEach(async () => {
  act(() => root.unmount());
  await browser.close();
});

/** Renders twice over, as StrictMode does, and lets everything happen. */
async function show(children: ReactNode): Promise<void> {
  await act(async () => {
    root.render(<StrictMode>{children}</StrictMode>);
    await settle();
  });
}

const shows = (text: string) => act(async () => await expect.poll(() => place.textContent).toBe(text));

const happen = (what: () => void) =>
  act(async () => {
    what();
    await settle();
  });

test("no render gets the connection of other dependencies", async () => {
  const names = new Map<Remuda, string>();
  const seen = new Set<string>();
  function Connection({ name }: { name: string }) {
    const open = async () => {
      const remuda = await browser.open();
      names.set(remuda, name);
      return remuda;
    };
    const { value } = useConnection(open, [name]);
    if (value) seen.add(`${name} gets ${names.get(value)}`);
    return <p>{value && name}</p>;
  }
  for (const name of ["a", "b"]) {
    await show(<Connection name={name} />);
    await shows(name);
  }
  expect([...seen]).toEqual(["a gets a", "b gets b"]);
});

test("a connection is opened once, and closed when its component is gone", async () => {
  const opened: Remuda[] = [];
  const open = async () => {
    opened.push(await browser.open());
    return opened.at(-1)!;
  };
  function Connection({ name }: { name: string }) {
    const { value, error } = useConnection(open, [name]);
    return <p>{`${value ? useStatusOf(value) : "none"} ${error?.code ?? ""}`}</p>;
  }
  const useStatusOf = (remuda: Remuda) => remuda.role;
  await show(<Connection name="a" />);
  await shows("owner ");
  expect([opened.length]).toEqual([1]);
  await show(<Connection name="b" />);
  await expect.poll(() => opened.map(({ status }) => status.connection)).toEqual(["closed", "idle"]);
  await show(null);
  await expect.poll(() => opened[1]!.status.connection).toBe("closed");
});

test("a connection that failed is shown with its error, and opened again if that may pass", async () => {
  const open = vi.fn(() => browser.open());
  open.mockRejectedValueOnce(RemudaError.client("client/wasm-missing"));
  const denied = vi.fn(() => Promise.reject(RemudaError.client("client/access-denied")));
  const seen = new Set<unknown>();
  function Connections() {
    const [{ value, error }, refused] = [useConnection(open, []), useConnection(denied, [])];
    seen.add(error?.code);
    return <p>{`${value?.role} ${error?.code} ${refused.error?.code}`}</p>;
  }
  await show(<Connections />);
  await act(async () => await expect.poll(() => open).toHaveResolved());
  await shows("owner undefined client/access-denied");
  expect([seen.has("client/wasm-missing"), open.mock.calls.length, denied.mock.calls.length]).toEqual([true, 2, 1]);
});

test("the status, the items and the outbox are those of the database", async () => {
  const remuda = await browser.open();
  browser.origin.commit(KEY, [record(1n), record(2n)]);
  function Stream() {
    const { connection } = useStatus(remuda);
    const { items, error } = useItems(remuda, { ...SPEC, limit: 3 });
    const outbox = useOutbox(remuda);
    return <p>{[connection, items.map(({ item }: Item) => item).join(), outbox.map(({ state }) => state).join(), error?.code].join(" ")}</p>;
  }
  await show(<Stream />);
  await shows("idle 1,2  ");
  await happen(() => browser.client.emit({ type: "status", status: status() }));
  await happen(() => browser.commit(KEY, record(3n), record(4n)));
  await shows("open 2,3,4  ");
  await happen(() => void remuda.append({ lane: LANE, payload: new Uint8Array(1) }).then(() => browser.advance(1n, DURABLE)));
  await shows("open 2,3,4 durable ");
  const failure = { code: "verify/lane-count", remedy: "halt", rule: "", meaning: "m", atMs: 1 };
  const failed = { key: KEY, lanes: [LANE], verification: "scoped-proofs", state: "failed" as const, boundary: null, waiting: 0 };
  const counts = { verifiedRecords: 0n, verifiedBatches: 0n, durableWatermark: null, floor: null };
  await happen(() => browser.client.emit({ type: "status", status: status({ subscriptions: [{ ...failed, ...counts, failure }] }) }));
  await shows("open 2,3,4 durable verify/lane-count");
});

test("a larger limit and loadEarlier add to the list, which is never emptied", async () => {
  const remuda = await browser.open();
  browser.origin.commit(KEY, [1n, 2n, 3n, 4n, 5n, 6n].map((item) => record(item)));
  const lists: string[] = [];
  let load: (count: number) => Promise<void>;
  function List({ limit }: { limit: number }) {
    const { items, loadEarlier, caughtUp } = useItems(remuda, { ...SPEC, limit });
    load = loadEarlier;
    lists.push(items.map(({ item }) => item).join());
    return <p>{`${lists.at(-1)} ${caughtUp}`}</p>;
  }
  await show(<List limit={2} />);
  await shows("5,6 false");
  lists.length = 0;
  await show(<List limit={3} />);
  await shows("4,5,6 false");
  await happen(() => void load(2));
  await shows("2,3,4,5,6 false");
  const live = { key: KEY, lanes: [LANE], verification: "scoped-proofs", state: "live", boundary: null, caughtUp: true };
  await happen(() => browser.client.emit({ type: "status", status: status({ subscriptions: [live] }) }));
  await shows("2,3,4,5,6 true");
  expect(lists).not.toContain("");
});

test("a document is made once, and tells where it stands", async () => {
  const remuda = await browser.open();
  const made: RemudaProvider[] = [];
  function Page() {
    const { provider, isConnected, pendingDurable } = useDocument(() => {
      made.push(new RemudaProvider(remuda, ROOM, new Y.Doc()));
      return made.at(-1)!;
    }, []);
    return <p>{[provider?.roomname.slice(0, 2), isConnected, pendingDurable].join(" ")}</p>;
  }
  await show(<Page />);
  await shows("11 false 0");
  expect([made.length]).toEqual([1]);
  await happen(() => made[0]!.doc.getText().insert(0, "a"));
  await shows("11 false 1");
  await show(null);
  await expect.poll(() => made[0]!.shouldConnect).toBe(false);
});

test("a server renders what is known before anything was opened", () => {
  function Everything() {
    const { value } = useConnection(() => Promise.reject(new Error("not on a server")), []);
    const { provider } = useDocument(() => {
      throw new Error("not on a server");
    }, []);
    return <p>{[useStatus(value).connection, useItems(value, SPEC).items.length, useOutbox(value).length, provider].join(" ")}</p>;
  }
  expect(renderToString(<Everything />)).toBe("<p>idle 0 0 </p>");
});
