/** Two browsers compare their latest signed checkpoints. */
import { outcome, startDemo, write } from "../support/demo-user.js";
import { expect, test } from "../support/test.js";

for (const kind of ["fast", "standard"]) {
  test(`checkpoints of a ${kind} stream agree until the provider forks`, async (world) => {
    const { provider, open } = startDemo(world, "--class", kind);
    const join = async (tab, state) => {
      const user = await open(tab);
      const exchange = tab.imports.monitor.checkpointExchange(user.client, { state });
      const decided = [];
      exchange.addEventListener("comparison", ({ detail }) => decided.push(detail.outcome));
      const reader = await user.follow().live();
      const put = (text, to = provider) => write(to, text).then(() => reader.sees(text));
      return Object.assign(exchange, { tab, decided, put });
    };
    const alice = await join(world.device("alice").open(), new Map());
    const bobState = new Map();
    let bob = await join(world.device("bob").open(), bobState);
    await alice.put("one");
    const early = await alice.latest();
    await bob.put("two");
    expect(early.length).toBeLessThan(700);
    const quoted = `Mine is:\n> ${early.replace(/.{72}/g, "$&\n> ")}`;
    expect(await bob.compare(quoted)).toMatchObject({ outcome: "agree", evidence: null });
    expect(await outcome(bob.compare(`${early.slice(0, -20)}AAAAAAAA${early.slice(-12)}`))).toBe("verify/signature");
    expect(await outcome(bob.compare(early.slice(0, 100)))).toBe("client/invalid-argument");

    const beforeReload = await bob.latest();
    bob = await join(await bob.tab.reload(), bobState);
    expect(await bob.latest()).toBe(beforeReload);

    const reloaded = await bob.tab.reload();
    await provider.stop();
    const fork = provider.fork();
    provider.start();
    const serverOf = (link, honest) => (link === reloaded.device.link ? fork : honest);
    world.network.wrap(provider.url, (honest) => ({
      fetch: (request, from) => serverOf(from, honest).fetch(request, from),
      socket: (request, client, from) => serverOf(from, honest).socket(request, client, from),
    }));
    bob = await join(reloaded, bobState);
    for (const text of ["a1", "a2", "a3", "a4"]) await alice.put(text);
    await bob.put("b1", fork);
    // The client that is ahead decides at once. The other decides from the reply, or when it catches up.
    expect(await bob.compare(await alice.latest())).toMatchObject({ outcome: "behind" });
    const { evidence, reply, code, ...rest } = await alice.compare(await bob.latest());
    expect(rest.outcome).toBe("conflict");
    const { blame } = await world.process().imports.verify.audit(evidence, { trust: { node: provider.url } });
    expect(blame.contradictions).toEqual([{ code, items: [0, 1] }]);
    expect(await bob.compare(reply)).toMatchObject({ outcome: "conflict" });
    for (const text of ["b2", "b3", "b4"]) await bob.put(text, fork);
    await world.eventually(() => expect(bob.decided).toEqual(["conflict"]));
  });
}
