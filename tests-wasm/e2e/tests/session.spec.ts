/** Two users on one device, with a profile on disk: nothing is shown, signed or stored as the other. */
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { connect, signOut } from "remuda";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { FULL } from "../../support/machine.mjs";
import { follow, put, refusal, startHosted } from "../support/hosted.js";
import { test as base, expect } from "../support/programs.js";

const KIND = { encrypted: true, authors: true };
const jwt = (sub: string, iat: number) => `e30.${Buffer.from(JSON.stringify({ sub, iat })).toString("base64url")}.x`;

const test = base.extend<{ kind: object; flags: string; device: { team; tab(cookie?: string): Promise<Page> } }>({
  kind: [KIND, { option: true }],
  flags: ["", { option: true }],
  device: async ({ kind, flags, programs, playwright, browserName, launchOptions }, use) => {
    const team = await startHosted(programs, kind, flags.match(/\S+/g) ?? []);
    const context = await playwright[browserName].launchPersistentContext(
      join(programs.folder, "profile"),
      launchOptions,
    );
    const tab = async (cookie?: string) => {
      if (cookie) await context.addCookies([{ name: "user", value: cookie, url: team.url }]);
      const page = await context.newPage();
      await page.goto(`${team.url}/team.html`);
      return page;
    };
    await use({ team, tab });
    await context.close();
  },
});

/** Starts to connect, and opens a document. */
const open = (page: Page, options = {}) =>
  page.evaluate((options) => {
    window.connecting = team.connect("/access", options);
    window.provider = new team.RemudaProvider(connecting, "page", new team.Y.Doc());
  }, options);
/** Opens the document again on the same client, and waits for its stored rows. */
const reopen = (page: Page) =>
  page.evaluate(async () => {
    provider.destroy();
    window.provider = new team.RemudaProvider(await connecting, "page", new team.Y.Doc());
    await provider.whenLoaded;
  });
const text = (page: Page) => page.evaluate(() => provider.doc.getText().toJSON());
const type = (page: Page, words: string, until = "whenDurable") =>
  page.evaluate(
    async ([words, until]) => {
      await provider.whenLoaded;
      provider.doc.getText().insert(provider.doc.getText().length, words);
      await provider[until]();
    },
    [words, until],
  );
const halted = (page: Page) => page.evaluate(() => provider.remuda?.status.halted?.code);
const outcome = (page: Page) =>
  page.evaluate(() =>
    connecting.then(
      () => "open",
      ({ code }) => code,
    ),
  );

async function visit(page: Page, words: string, options = {}) {
  await open(page, options);
  await type(page, words);
  await page.close();
}

test("cached access opens only for the token that obtained it, or for its renewal", async ({ device }) => {
  device.team.userOf = (token: string) => JSON.parse(Buffer.from(token.split(".")[1], "base64url").toString()).sub;
  await visit(await device.tab(), "salary", { token: jwt("alice", 1) });
  device.team.portal = 503;
  const page = await device.tab();
  for (const [options, expected] of [
    [{ token: jwt("bob", 1) }, "client/access-unreachable"],
    [{ token: jwt("bob", 1), unconfirmed: "show" }, "client/access-unreachable"],
    [{ token: jwt("bob", 1), offline: true }, "client/invalid-argument"],
    [{ token: jwt("alice", 2), unconfirmed: "hide" }, "client/access-unreachable"],
    [{ token: jwt("alice", 2) }, "open"],
    [{ token: jwt("alice", 1), unconfirmed: "hide" }, "open"],
  ] as const) {
    await page.reload();
    await open(page, options);
    expect(await outcome(page)).toBe(expected);
    await expect.poll(() => text(page)).toBe(expected === "open" ? "salary" : "");
  }
  await type(page, " sent with the cached grant");
});

for (const hasOpenTab of [false, true]) {
  test(`an unconfirmed user's changes are never sent as the last user's${hasOpenTab ? ", whose tab is open" : ""}`, async ({
    device: { team, tab },
  }) => {
    const alice = await tab("alice");
    await open(alice);
    await type(alice, "Alice.");
    if (!hasOpenTab) await alice.close();
    team.portal = 503;
    const bob = await tab("bob");
    await open(bob);
    await type(bob, " Bob.", "whenStored");
    await bob.evaluate(() => void provider.remuda.append({ lane: "chat", payload: "by Bob" }).catch(() => null));
    const asked = team.requests;
    await expect.poll(() => team.requests).toBeGreaterThan(asked);
    if (hasOpenTab) {
      expect(await text(alice), "through the channel between tabs").toBe("Alice.");
      await reopen(alice);
      expect(await text(alice), "through the database").toBe("Alice.");
    }
    team.portal = 0;
    await expect.poll(() => halted(bob)).toBe("client/user-changed");
    await expect.poll(() => text(bob)).toBe("");
    await Promise.all([alice.close(), bob.close()]);

    const again = await tab("alice");
    await open(again);
    await type(again, " Alice again.");
    await again.evaluate(
      async () => void (await (await provider.remuda.append({ lane: "chat", payload: "last" })).durable),
    );
    expect(await text(again)).toBe("Alice. Alice again.");
    const { texts } = follow(await team.join("carol"), "chat", { from: "start" });
    await expect.poll(() => texts).toEqual(["last"]);
  });
}

for (const [user, expected] of [
  ["bob", ["last"]],
  ["alice", ["unconfirmed", "last"]],
] as const) {
  test(`after an outage, Alice's open tab asks who is signed in before it sends appends by ${user}`, async ({
    device: { team, tab },
  }) => {
    const alice = await tab("alice");
    await open(alice);
    await type(alice, "Alice.");
    team.portal = 503;
    await team.host.end();
    const unconfirmed = await tab(user);
    await unconfirmed.evaluate(async () => {
      await (await team.connect("/access")).append({ lane: "chat", payload: "unconfirmed" });
    });
    await unconfirmed.close();
    await team.host.start();
    team.portal = 0;
    if (user === "bob") await expect.poll(() => halted(alice)).toBe("client/user-changed");
    else await expect.poll(() => alice.evaluate(() => provider.remuda.status.connection)).toBe("open");

    const carol = await team.join("carol");
    const { texts } = follow(carol, "chat", { from: "start" });
    await expect.poll(() => texts).toEqual(expected.slice(0, -1));
    await put(carol, "last");
    await expect.poll(() => texts).toEqual(expected);
  });
}

test.describe("on an unencrypted stream", () => {
  test.use({ kind: {} });

  test("an open tab does not take the edits that an unconfirmed or connecting page left", async ({ device }) => {
    const typeAndUnload = (page: Page, words: string) =>
      page.evaluate(async (words) => {
        const before = localStorage.length;
        provider.doc.getText().insert(0, words);
        await null;
        dispatchEvent(new Event("pagehide"));
        return localStorage.length - before;
      }, words);
    const alice = await device.tab("alice");
    await open(alice);
    await type(alice, "Alice.");

    device.team.portal = 503;
    const unconfirmed = await device.tab("bob");
    await open(unconfirmed);
    await unconfirmed.evaluate(() => provider.whenLoaded);
    expect(await typeAndUnload(unconfirmed, "Unconfirmed. ")).toBe(1);
    await unconfirmed.close();

    device.team.delay = new Promise(() => null);
    const connecting = await device.tab();
    await open(connecting);
    expect(await typeAndUnload(connecting, "Connecting. ")).toBe(1);
    await expect.poll(() => connecting.evaluate(() => team.stored())).toContain("remuda/yjs/");
    await connecting.close();

    await reopen(alice);
    expect(await text(alice)).toBe("Alice.");
    expect(await alice.evaluate(() => localStorage.length), "nothing is deleted").toBeGreaterThanOrEqual(2);
  });
});

async function typeWhileConnecting(team, page: Page, words: string, options = {}) {
  const requests = team.requests;
  team.delay = new Promise(() => null);
  await page.evaluate(({ token, ...options }) => {
    window.connecting = team.connect("/access", { ...options, ...(token && { token: async () => token }) });
    window.provider = new team.RemudaProvider(connecting, "page", new team.Y.Doc());
    provider.doc.getText().insert(0, "Early ");
  }, options);
  await expect.poll(() => team.requests).toBeGreaterThan(requests);
  await page.evaluate((words) => {
    provider.doc.getText().insert(6, words);
    dispatchEvent(new Event("pagehide"));
  }, words);
  if (options.unconfirmed !== "hide")
    await expect.poll(() => page.evaluate(() => team.stored())).toContain("remuda/yjs/");
  await page.close();
  team.delay = null;
}

async function syncedText(page: Page, options = {}) {
  await open(page, options);
  await page.evaluate(() => provider.whenSynced.then(() => provider.whenDurable()));
  return text(page).finally(() => page.close());
}

test("the edits of a page that never connected go to the user of its token", async ({ device: { team, tab } }) => {
  team.userOf = (token: string) => JSON.parse(Buffer.from(token.split(".")[1], "base64url").toString()).sub;
  await visit(await tab(), "Alice.", { token: jwt("alice", 1) });
  await typeWhileConnecting(team, await tab(), "Bob.", { token: jwt("bob", 1) });
  expect(await syncedText(await tab(), { token: jwt("alice", 2) })).toBe("Alice.");
  expect(await syncedText(await tab(), { token: jwt("bob", 2) })).toMatch(/^(Early Bob.Alice.|Alice.Early Bob.)$/);
});

test("with `hide`, nobody adopts the edits of a page with a cookie that never connected", async ({ device }) => {
  const options = { unconfirmed: "hide" };
  await visit(await device.tab("alice"), "Alice.", options);
  await typeWhileConnecting(device.team, await device.tab("bob"), "Bob.", options);
  expect(await syncedText(await device.tab("alice"), options)).toBe("Alice.");
});

for (const isOwn of FULL ? [false, true] : [false]) {
  const skewed = test.extend({ flags: `--clock-ahead-ms ${isOwn ? 600_000 : -600_000}` });
  skewed(
    `the unconfirmed changes of a closed page wait until their user ${isOwn ? "claims" : "disowns"} them`,
    async ({ device: { team, tab } }) => {
      await visit(await tab("alice"), "Alice.");
      team.portal = 503;
      const unknown = await tab(isOwn ? "alice" : "bob");
      await open(unknown);
      await type(unknown, " Unknown.", "whenStored");
      // The outbox gets a copy of the edit. The client dates its appends by the provider's clock.
      await unknown.waitForFunction(
        () => provider.remuda.status.outbox.queued > 0 && provider.remuda.status.clockOffsetMs,
      );
      await unknown.evaluate(async () => void (await provider.remuda.append({ lane: "chat", payload: "unknown" })));
      await unknown.close();
      team.portal = 0;
      await visit(await tab("bob"), " Bob.");

      const alice = await tab("alice");
      const reported = await alice.evaluate(async () => {
        const remuda = await team.connect("/access");
        const code = await new Promise((go) =>
          remuda.addEventListener("failure", ({ detail }) => go(detail.failure.code)),
        );
        await (await remuda.append({ lane: "chat", payload: "first" })).durable;
        await remuda.close();
        return code;
      });
      const asked = await alice.evaluate(async (isOwn) => {
        const asked = [];
        const onDisputed = ({ appends, documents }) => asked.push([appends, documents]) && isOwn;
        const remuda = await team.connect("/access", { onDisputed });
        // A fast stream may repeat an append that is in flight when its client closes.
        await (await remuda.append({ lane: "chat", payload: "last" })).durable;
        await remuda.close();
        window.provider = new team.RemudaProvider(team.connect("/access", { onDisputed }), "page", new team.Y.Doc());
        await provider.whenSynced;
        await provider.whenDurable();
        return asked;
      }, isOwn);
      expect([reported, asked, (await text(alice)).includes("Unknown")]).toEqual([
        "client/changes-disputed",
        [[1, 1]],
        isOwn,
      ]);
      const { texts } = follow(await team.join("carol"), "chat", { from: "start" });
      await expect.poll(() => texts).toEqual(isOwn ? ["first", "unknown", "last"] : ["first", "last"]);
    },
  );
}

test("the same user's unconfirmed edits are sent once the endpoint answers", async ({ device: { team, tab } }) => {
  await visit(await tab("alice"), "Before.");
  team.portal = 503;
  const page = await tab();
  await open(page);
  await type(page, " Offline.", "whenStored");
  team.portal = 0;
  await page.evaluate(() => provider.whenDurable());
  const reader = new RemudaProvider(await team.join("carol"), "page", new Y.Doc());
  await expect.poll(() => reader.doc.getText().toJSON()).toBe("Before. Offline.");
  reader.doc.destroy();
});

test("signing out ends and clears running, suspended, starting and in-memory clients", async ({ device }) => {
  const [running, suspended, memory] = [await device.tab("alice"), await device.tab(), await device.tab()];
  await open(running);
  await type(running, "Notes");
  await open(suspended);
  await open(memory, { storage: "memory" });
  for (const page of [suspended, memory]) await expect.poll(() => text(page)).toBe("Notes");
  await suspended.evaluate(() => dispatchEvent(new Event("pagehide")));
  const starting = await device.tab();
  await starting.evaluate(async () => {
    await new Promise<void>((asked) => {
      window.connecting = team.connect("/access", { token: () => new Promise(() => asked()) });
      connecting.catch(() => null);
    });
    await team.signOut();
  });
  await suspended.evaluate(() => dispatchEvent(new Event("pageshow")));
  expect(await outcome(starting)).toBe("client/signed-out");
  for (const page of [running, suspended, memory]) {
    await expect.poll(() => halted(page)).toBe("client/signed-out");
    await expect.poll(() => text(page)).toBe("");
    expect(await page.evaluate(() => team.Y.encodeStateAsUpdate(provider.doc).length), "no deletion is left").toBe(2);
  }
  expect(await running.evaluate(() => team.stored())).not.toContain("alice");
});

test("a client in memory creates no database, also for edits made before it has connected", async ({ device }) => {
  const page = await device.tab("alice");
  const stored = await page.evaluate(async () => {
    const provider = new team.RemudaProvider(team.connect("/access", { storage: "memory" }), "page", new team.Y.Doc());
    provider.doc.getText().insert(0, "early");
    await provider.whenDurable();
    dispatchEvent(new Event("pagehide"));
    return [await indexedDB.databases(), localStorage.length, sessionStorage.length];
  });
  expect(stored).toEqual([[], 0, 0]);
});

test("a database that vanished between two visits is reported", async ({ device }) => {
  await visit(await device.tab("alice"), "Notes");
  const page = await device.tab();
  const code = await page.evaluate(async () => {
    await new Promise((resolve) => indexedDB.deleteDatabase("remuda").addEventListener("success", resolve));
    const remuda = await team.connect("/access");
    return new Promise((resolve) => remuda.addEventListener("failure", ({ detail }) => resolve(detail.failure.code)));
  });
  expect(code).toBe("client/data-lost");
});

for (const role of FULL ? ["owner", "follower"] : ["follower"]) {
  test(`a reload leaves no second cursor, in the tab of the ${role}`, async ({ device }) => {
    const bob = new RemudaProvider(await device.team.join("bob"), "page", new Y.Doc());
    const lives = () => [...bob.awareness.getStates().values()].flatMap(({ life }) => life ?? []);
    const page = await device.tab("alice");
    if (role === "follower") await (await device.tab()).evaluate(async () => void (await team.connect("/access")));
    for (const life of [1, 2]) {
      await page.reload();
      await open(page);
      await page.evaluate((life) => provider.awareness.setLocalState({ life }), life);
      await expect.poll(lives, { timeout: 15_000 }).toEqual([life]);
    }
    await page.close();
    await expect.poll(lives, { timeout: 15_000 }).toEqual([]);
    bob.doc.destroy();
  });
}

test("a forbidden or removed user's client halts, and one who is not signed in waits", async ({ programs }) => {
  const team = await startHosted(programs, { class: "standard" });
  const clients = await Promise.all(["ann", "bob", "cat"].map((user) => team.join(user)));
  for (const client of clients) await put(client, "before");
  const [ann, bob, cat] = clients.map((client) => follow(client));
  Object.assign(team.decisions, { ann: "forbidden", bob: null, cat: null });
  await team.admin.removeMember("bob");
  expect([await ann.ended, await bob.ended]).toEqual(["client/access-denied", "client/access-denied"]);
  expect(await refusal(team.join("ann"))).toContain("HTTP 403");
  delete team.decisions.cat;
  await put(clients[2], "after");
  await expect.poll(() => cat.texts).toContain("after");
});

test("a group on a new lane is created after the grants were revoked", async ({ programs }) => {
  const team = await startHosted(programs, { class: "standard" });
  team.rights.ann = { verbs: ["APPEND", "CONSUME", "ACKNOWLEDGE", "GROUP_ADMIN", "LANE_ADMIN"] };
  const ann = await team.join("ann");
  await put(ann, "before");
  await team.admin.revokeGrants();
  expect((await ann.createGroup({ lane: "jobs", group: "workers" })).config.lane).toBe(await ann.lane("jobs"));
});

test("clients of one user with other rights from other URLs each keep their grant", async ({ programs }) => {
  const team = await startHosted(programs, { encrypted: true });
  const storage = { path: join(programs.folder, "client") };
  const openBoard = async (board: string) => {
    team.rights.bob = { documents: [board] };
    const remuda = await programs.own(connect(`${team.url}/access?${board}`, { token: "bob", storage }));
    const provider = new RemudaProvider(remuda, board, new Y.Doc());
    programs.cleanups.push(() => provider.doc.destroy());
    // A session that opens later would ask for the right to send the other board's stored edit.
    await provider.whenSynced;
    await expect.poll(() => remuda.status.connection).toBe("open");
    return provider;
  };
  const boards = [await openBoard("roadmap"), await openBoard("hiring")];
  for (const board of boards) board.doc.getText().insert(0, "edit");
  await Promise.all(boards.map((board) => board.whenDurable()));
  const asked = team.requests;
  for (const board of boards) board.doc.getText().insert(0, "more");
  await Promise.all(boards.map((board) => board.whenDurable()));
  expect([boards.map(({ remuda }) => remuda.role), team.requests]).toEqual([["owner", "owner"], asked]);
  await signOut("default", { storage });
  await expect.poll(() => boards.map(({ doc }) => doc.getText().toJSON())).toEqual(["", ""]);
});
