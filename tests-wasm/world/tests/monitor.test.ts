/** `watch` of `remuda/monitor`, and trust in nodes. */
import { demo, STANDARD, startDemo, write } from "../support/demo-user.js";
import { expect, test } from "../support/test.js";

/** Each watcher is a process. All share one state and one list of saved files. */
function startWatched(world, kind) {
  const [{ provider }, state, files] = [startDemo(world, "--class", kind), new Map(), []];
  const start = (options = {}) => {
    const [node, events, end] = [world.process("watcher"), [], new AbortController()];
    const onEvent = (event) => {
      events.push(event);
      if (event.file ?? event.position) files.push(event.file ?? event.position);
    };
    const ended = node.imports.monitor.watch(provider.url, {
      state,
      onEvent,
      segmentMs: 100,
      signal: end.signal,
      ...options,
    });
    const covered = () => events.flatMap(({ report }) => report?.covered ?? []);
    return {
      node,
      events,
      ended,
      covered,
      sees: (type) => world.eventually(() => expect(events.map((event) => event.type)).toContain(type)),
      stop() {
        end.abort();
        return ended;
      },
      /** Writes until the watcher has saved three more parts with records. */
      async feed() {
        const parts = () => events.filter(({ report }) => report?.covered.length > 0).length;
        const before = parts();
        await world.eventually(async () => {
          await write(provider, "first history", 3);
          await world.sleep(300);
          expect(parts()).toBeGreaterThan(before + 2);
        });
      },
    };
  };
  const audit = () => world.process().imports.verify.auditTogether(files, { trust: { node: provider.url } });
  return { provider, start, audit };
}

for (const kind of ["fast", "standard"]) {
  test(`a ${kind} watch survives its own kill and an outage without missing a record`, async (world) => {
    const { provider, start, audit } = startWatched(world, kind);
    const first = start();
    await first.feed();
    first.node.kill();
    await write(provider, "while it was down", 20);
    const second = start({ trust: { node: provider.url } });
    await second.feed();
    expect(second.events[0]).toMatchObject({ type: "started", isResumed: true });
    provider.kill();
    await world.sleep(29_000);
    expect(second.events.map(({ type }) => type)).not.toContain("stall");
    await second.sees("stall");
    provider.start();
    await second.sees("recovered");
    await second.feed();
    expect(await second.stop()).toMatchObject({ result: "verified", isStalled: false });

    const { files, forks } = await audit();
    expect([forks, files.filter(({ result }) => result !== "verified")]).toEqual([[], []]);
    const ends = new Map();
    for (const { epoch, first, last } of files.flatMap(({ covered }) => covered)) {
      if (ends.size > 0) expect(Number(first)).toBeLessThanOrEqual((ends.get(epoch) ?? -1) + 1);
      ends.set(epoch, Math.max(Number(last), ends.get(epoch) ?? 0));
    }
    expect(ends.size).toBe(kind === "fast" ? 2 : 1);
  });

  test(`a ${kind} watch reports a provider restored from a backup`, async (world) => {
    const { provider, start, audit } = startWatched(world, kind);
    await provider.stop();
    // This copy has started once more, so a fast stream signs a transition that contradicts its records.
    const backup = provider.fork();
    await backup.stop();
    provider.start();
    const watcher = start();
    await watcher.feed();
    provider.restart(backup.folder);
    await watcher.sees("rollback");
    const count = kind === "fast" ? 1 : Math.max(...watcher.covered().map(({ last }) => Number(last))) + 2;
    await write(provider, "second history", count);
    expect((await watcher.ended).result).toBe("violations");
    expect(watcher.events.at(-1)).toMatchObject({ isSigned: true });
    expect((await audit()).forks).not.toEqual([]);
  });

  test(`a ${kind} watch reports records that expired while it was down`, async (world) => {
    const { provider, start } = startWatched(world, kind);
    const first = start();
    await first.feed();
    await first.stop();
    await write(provider, "missed", 5);
    await provider.stop();
    provider.start();
    await world.sleep(1);
    await demo(provider, "control/collect", { keepMs: 0 });
    const second = start({ trust: { node: provider.url } });
    await second.sees("gap");
    await second.feed();
    expect((await second.stop()).result).toBe("incomplete");
  });
}

test("a recording that was not saved moves no position, and a stranger's is not verified", async (world) => {
  const [{ provider }, { provider: stranger }] = [startDemo(world, ...STANDARD), startDemo(world, ...STANDARD)];
  const { monitor, verify } = world.process().imports;
  const [state, files] = [new Map(), []];
  const onEvent = (event) => {
    if (event.type !== "recording") return;
    files.push(event.file);
    throw new Error("the disk is full");
  };
  for (const source of [provider, stranger]) {
    await write(source, source.url);
    await expect(monitor.watch(source.url, { state, onEvent, segmentMs: 1 })).rejects.toThrow("the disk is full");
  }
  expect(state.size).toBe(0);
  const { providerKey } = await demo(provider, "info");
  const pinned = await verify.auditTogether(files, { trust: { providerKey } });
  expect(pinned).toMatchObject({ forks: [], files: [{ result: "verified" }, { result: "violations" }] });
  const trust = { node: provider.url };
  expect((await verify.auditTogether(files, { trust })).files).toMatchObject([
    { result: "verified" },
    { result: "unconfirmed", trust: { errors: [expect.stringContaining("no record of this stream")] } },
  ]);
  // No signature covers a chain read. Only a node can tell that its admin key was changed.
  const edited = Buffer.from(files[0]).fill(7, 270, 274);
  expect((await verify.audit(edited)).result).toBe("unconfirmed");
  expect((await verify.audit(edited, { trust })).findings).toMatchObject([{ code: "verify/chain-inconsistent" }]);
});
