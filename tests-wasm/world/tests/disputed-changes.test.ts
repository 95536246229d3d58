/** A page without options asks before it sends changes that may be from another sign-in. */
import { BrowserUser, type Visit } from "../support/browser-user.js";
import { refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const KEPT = ["Online."];
const SENT = ["Online. Offline.", "offline"];

/** Somebody writes in a page that has started without the endpoint. The user answers dialogs with `answers`, and then cancels. */
async function writeOffline(world: World, before: (user: BrowserUser) => unknown = () => undefined) {
  const user = await BrowserUser.start(world, { encrypted: true, authors: true });
  const [questions, answers] = [[] as string[], [] as boolean[]];
  user.device.confirm = (question) => questions.push(question) > 0 && (answers.shift() ?? false);
  await before(user);
  user.team.portal = 503;
  const visit = await user.open();
  await visit.page.type(" Offline.").whenStored();
  await visit.remuda.append({ lane: "chat", payload: "offline" });
  const signIn = async (name: string): Promise<void> => {
    user.device.cookie = user.team.signIn(name);
    // A request with the earlier cookie may be on its way.
    await world.sleep(1_000);
    user.team.portal = 0;
  };
  const read = (): Promise<string[]> => world.sleep(30_000).then(() => user.read());
  return { user, visit, questions, answers, signIn, read };
}

for (const [decision, given, expected] of [
  ["sends", [true], SENT],
  ["deletes", [false, true], KEPT],
] as const)
  test(`a cancelled question keeps the changes, and a later answer ${decision} them`, async (world) => {
    const { user, visit, questions, answers, signIn, read } = await writeOffline(world);
    await visit.tab.close();
    await signIn("alice");
    const undecided = await user.open();
    expect(questions[0]).toMatch(/1 message or file and edits of 1 document, since .*under your name/s);
    expect([await read(), undecided.page.error?.code]).toEqual([KEPT, "client/changes-disputed"]);
    await undecided.tab.close();

    answers.push(...given);
    const deciding = await user.open();
    expect(await read()).toEqual(expected);
    await deciding.tab.close();
    await user.open();
    expect(questions).toHaveLength(2 + given.length);
  });

test("an honest user who has signed in again confirms once, and the open page goes on", async (world) => {
  const { visit, questions, answers, signIn, read } = await writeOffline(world);
  answers.push(true);
  await signIn("alice");
  expect([await read(), questions.length, visit.remuda.status.halted]).toEqual([SENT, 1, null]);
});

const withoutSessionId = async (user: BrowserUser): Promise<void> => {
  user.team.rights.alice = { sessionId: undefined };
  await (await user.open()).tab.close();
};

for (const isClosed of [false, true])
  test(`a renewed cookie needs no question, in ${isClosed ? "a later" : "the same"} page`, async (world) => {
    const { user, visit, questions, signIn, read } = await writeOffline(world, withoutSessionId);
    if (isClosed) await visit.tab.close();
    await signIn("alice");
    if (isClosed) await user.open();
    expect([await read(), questions]).toEqual([SENT, []]);
  });

for (const writesAfter of [false, true])
  test(`a 401 ${writesAfter ? "before a change needs a" : "after the changes needs no"} question`, async (world) => {
    const { user, visit, questions, signIn, read } = await writeOffline(world, withoutSessionId);
    user.device.cookie = "";
    // A request with the earlier cookie may be on its way, and would confirm the changes.
    await world.sleep(1_000);
    user.team.portal = 0;
    await world.sleep(30_000);
    if (writesAfter) await visit.remuda.append({ lane: "chat", payload: "by anybody" });
    await signIn("alice");
    expect([await read(), questions.length > 0]).toEqual([writesAfter ? KEPT : SENT, writesAfter]);
  });

test("a 401 of an earlier page needs a question about the changes of an offline start", async (world) => {
  const { questions, signIn, read } = await writeOffline(world, async (user) => {
    await withoutSessionId(user);
    user.device.cookie = "";
    expect(await refusal(user.device.open().imports.remuda.connect("/access"))).toMatch("HTTP 401");
  });
  await signIn("alice");
  expect([await read(), questions.length > 0]).toEqual([KEPT, true]);
});

test("another user whom only an open tab has seen needs a question", async (world) => {
  const { user, visit, questions, signIn, read } = await writeOffline(world, async (user) => {
    await withoutSessionId(user);
    await user.open();
  });
  await visit.tab.close();
  await signIn("bob");
  await world.sleep(70_000);
  await signIn("alice");
  await user.open();
  expect([await read(), questions.length > 0]).toEqual([KEPT, true]);
});

test("a `sessionId` also counts in an application's own endpoint", async (world) => {
  let sessionId = "first";
  const { questions, signIn, read } = await writeOffline(world, async (user) => {
    const { team } = user;
    world.network.wrap(team.url, (server) => ({
      async fetch(request, from) {
        if (team.portal || request.headers.has("authorization")) return server.fetch(request, from);
        const { holderKey, memberKey, authorIds } = await request.json();
        return Response.json(await team.admin.access({ user: "alice", sessionId, holderKey, memberKey, authorIds }));
      },
    }));
    await (await user.open()).tab.close();
  });
  sessionId = "second";
  await signIn("alice");
  expect([await read(), questions.length > 0]).toEqual([KEPT, true]);
});

test("an unchanged `sessionId` avoids the question", async (world) => {
  const { questions, signIn, read } = await writeOffline(world, async (user) => {
    user.team.rights.alice = { sessionId: "one" };
    await (await user.open()).tab.close();
  });
  await signIn("alice");
  expect([await read(), questions]).toEqual([SENT, []]);
});

test("the changes of an open page outlast another user's sign-in, and only their user is asked", async (world) => {
  const { user, visit, questions, answers, signIn, read } = await writeOffline(world);
  await signIn("bob");
  await world.eventually(() => expect(visit.remuda.status.halted?.code).toBe("client/user-changed"));
  const bob = await user.open();
  expect([await read(), bob.page.text, questions]).toEqual([KEPT, "Online.", []]);
  await Promise.all([visit.tab.close(), bob.tab.close()]);
  answers.push(true);
  await signIn("alice");
  await user.open();
  expect(await read()).toEqual(SENT);
});

test("a hidden tab asks once it is shown", async (world) => {
  const { visit, questions, answers, signIn, read } = await writeOffline(world);
  const { document } = visit.tab.realm.scope;
  document.visibilityState = "hidden";
  await signIn("alice");
  expect([await read(), questions]).toEqual([KEPT, []]);
  answers.push(true);
  document.visibilityState = "visible";
  document.dispatchEvent(new Event("visibilitychange"));
  expect(await read()).toEqual(SENT);
});

test("a running tab asks about a closed page's changes once it has the focus", async (world) => {
  let running: Visit;
  const { visit, questions, answers, signIn, read } = await writeOffline(world, async (user) => {
    running = await user.open();
  });
  await visit.tab.close();
  answers.push(true);
  await signIn("alice");
  expect([await read(), questions]).toEqual([KEPT, []]);
  const { scope } = running.tab.realm;
  scope.document.hasFocus = () => true;
  scope.dispatchEvent(new Event("focus"));
  expect(await read()).toEqual(SENT);
});

/** Alice's session ends while two of her pages are open. Somebody writes in one of them a day later. */
async function writeInAbandonedPage(world: World, tab: 0 | 1, answer: boolean) {
  const user = await BrowserUser.start(world, { encrypted: true, authors: true, config: { retentionMs: Infinity } });
  const questions: string[] = [];
  user.device.confirm = (question) => questions.push(question) > 0 && answer;
  const visits = [await user.open(), await user.open()];
  await world.sleep(5_000);
  user.device.cookie = "";
  await world.skip(86_400_000);
  await world.sleep(120_000);
  await visits[tab].page.type(" Offline.").whenStored();
  await visits[tab].remuda.append({ lane: "chat", payload: "offline" });
  return { user, visits, questions };
}

for (const tab of [0, 1] as const)
  for (const isClosed of [false, true])
    for (const answer of [true, false])
      test(`changes after the sign-in has ended wait for the answer ${answer}: tab ${tab}, closed ${isClosed}`, async (world) => {
        const { user, visits, questions } = await writeInAbandonedPage(world, tab, answer);
        for (const visit of isClosed ? visits : []) await visit.tab.close();
        user.device.cookie = user.team.signIn("alice");
        if (isClosed) await user.open();
        await world.sleep(60_000);
        expect([questions.length > 0, await user.read()]).toEqual([true, answer ? SENT : KEPT]);
      });

for (const answer of [true, false])
  test(`edits after the sign-in has ended wait for the answer ${answer}, and the client pauses`, async (world) => {
    const user = await BrowserUser.start(world, { encrypted: true, authors: true });
    user.device.confirm = () => answer;
    const { page, remuda } = await user.open();
    await world.sleep(5_000);
    user.device.cookie = "";
    const renewal = refusal(remuda.renew());
    await world.sleep(2_000);
    await page.type(" Offline.").whenStored();
    await remuda.append({ lane: "chat", payload: "offline" });
    await world.sleep(10_000);
    expect([remuda.status.connection, await user.read()]).toEqual(["connecting", KEPT]);
    user.device.cookie = user.team.signIn("alice");
    await Promise.all([renewal, world.sleep(60_000)]);
    expect(await user.read()).toEqual(answer ? SENT : KEPT);
  });

test("a page asks nothing if its own session works again, twice", async (world) => {
  const user = await BrowserUser.start(world, { encrypted: true, authors: true, config: { retentionMs: Infinity } });
  user.device.confirm = () => expect.fail("The page has asked.");
  const { page, remuda } = await user.open();
  for (const text of ["one", "two"]) {
    user.team.decisions.alice = null;
    await world.skip(86_400_000);
    await world.sleep(120_000);
    await page.type(` ${text}`).whenStored();
    const { durable } = await remuda.append({ lane: "chat", payload: text });
    delete user.team.decisions.alice;
    await Promise.all([durable, page.whenDurable()]);
  }
  expect(await user.read()).toEqual(["Online. one two", "one", "two"]);
});

test("an open page takes no change once another user has connected in the browser", async (world) => {
  const user = await BrowserUser.start(world, { encrypted: true, authors: true });
  const { page, remuda, tab } = await user.open();
  await world.sleep(5_000);
  user.device.cookie = user.team.signIn("bob");
  const bob = await user.open();
  await world.sleep(3_000);
  await expect(remuda.append({ lane: "chat", payload: "by Bob" })).rejects.toMatchObject({
    code: "client/user-changed",
  });
  expect([page.text, page.error?.code]).toEqual(["", "client/user-changed"]);
  page.type("By Bob.");
  await world.sleep(1_000);
  await Promise.all([tab.close(), bob.tab.close()]);
  user.device.cookie = user.team.signIn("alice");
  await user.open();
  await world.sleep(30_000);
  expect(await user.read()).toEqual(KEPT);
});

test("the release of one closed page's edits does not send another page's disputed edits", async (world) => {
  const user = await BrowserUser.start(world, { encrypted: true, authors: true });
  const { team, device } = user;
  device.confirm = () => false;
  const writeAndClose = async (words: string): Promise<void> => {
    team.portal = 503;
    const { page, tab } = await user.open();
    await page.type(words).whenStored();
    await tab.close();
    await world.sleep(1_000);
    team.portal = 0;
  };
  const visit = async (): Promise<void> => {
    const { tab } = await user.open();
    await world.sleep(30_000);
    await tab.close();
  };
  await writeAndClose(" Disputed.");
  device.cookie = team.signIn("alice");
  await visit();
  expect(await user.read()).toEqual(KEPT);
  await writeAndClose(" Own.");
  await visit();
  expect(await user.read()).toEqual(["Online. Own."]);
});
