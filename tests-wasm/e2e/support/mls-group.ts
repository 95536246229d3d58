/** A fixture that starts a group of browser members on the Connect backend. */
import type { Page } from "@playwright/test";
import type { ConnectBackend } from "./connect.js";
import { BrowserMember } from "./mls.js";
import { test as base } from "./topic-test.js";

export { expect } from "./topic-test.js";

interface Fixtures {
  /** Opens a member in a new tab. */
  open(name: string): Promise<BrowserMember>;
  /** The first member creates a group and invites the others. */
  startGroup(...names: string[]): Promise<[group: string, ...members: BrowserMember[]]>;
}

export const test = base.extend<Fixtures>({
  open: ({ context, site, connect }, use) =>
    use(async (name) => BrowserMember.open(await context.newPage(), site, connect.url, name)),
  startGroup: ({ open }, use) =>
    use(async (...names) => {
      const [owner, ...others] = await Promise.all(names.map(open));
      const group = await owner.call("createGroup");
      await owner.confirm("addMembers", group, idsOf(others));
      await Promise.all(others.map((member) => member.sync()));
      return [group, owner, ...others];
    }),
});

export const idsOf = (members: { installation: string }[]): string[] => members.map(({ installation }) => installation);

/** The MLS messages that the backend has for a group with a 16-byte id. */
export function messagesOf(connect: ConnectBackend, group: string) {
  return connect.rows
    .filter(({ meta }) => meta.topic.topic.toString("hex") === group)
    .map((row) => {
      const data = Buffer.from(row.envelope.payload.value.data);
      return { row, data, epoch: Number(data.readBigUInt64BE(21)), isApplication: data[29] === 1 };
    });
}

/** Breaks the connection of each call of these methods, until the returned function is called. */
export function blockCalls(connect: ConnectBackend, ...methods: string[]): () => void {
  connect.raw = (method, response) => methods.includes(method) && response.destroy();
  return () => {
    connect.raw = () => false;
  };
}

/** Neither runs nor answers the next call of this method. Resolves when that call has arrived. */
export function swallowCall(connect: ConnectBackend, method: string): Promise<void> {
  return new Promise((resolve) => {
    connect.raw = (called) => {
      if (called !== method) return false;
      connect.raw = () => false;
      resolve();
      return true;
    };
  });
}

/** Every stored row of topics, as Latin-1 text. */
export function storedText(page: Page): Promise<string> {
  return page.evaluate(async () => {
    const result = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const database = await result(indexedDB.open("remuda"));
    const rows = await result(database.transaction("ordered").objectStore("ordered").getAll());
    database.close();
    return rows.map((row) => new TextDecoder("latin1").decode(row)).join("\n");
  });
}
