/** Readers cannot apply an edit that arrives before the edit that it builds on. */
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const store of ["answers", "is down"])
  test(`a paste does not overtake an edit that a restart has lost, while the store ${store}`, async (world) => {
    const team = await startTeam(world);
    const resent = [];
    let hasRestarted = false;
    let isStoreDown = false;
    const overhear = (frame) => {
      const words = String(Buffer.from(frame)).match(/FIRST|SECOND/g) ?? [];
      if (hasRestarted) resent.push(...words);
      else if (words.includes("FIRST")) page.type(`SECOND${".".repeat(70_000)}`);
      else if (words.includes("SECOND")) {
        hasRestarted = true;
        isStoreDown = store === "is down";
        team.provider.kill();
        team.provider.start();
      }
    };
    world.network.wrap(team.provider.url, (server) => ({
      fetch: async (request, from) =>
        isStoreDown && request.url.includes("/snapshots/")
          ? new Response(null, { status: 503 })
          : server.fetch(request, from),
      socket(request, client, from) {
        const peer = server.socket(request, client, from);
        const send = (frame) => {
          peer.send(frame);
          overhear(frame);
        };
        return peer && { send, close: (code) => peer.close(code) };
      },
    }));
    const page = team.open(team.join("alice"));
    await page.whenSynced;
    await page.type("saved ").whenDurable();
    await world.sleep(1_000);

    page.type(`FIRST${".".repeat(1_000)}`);
    await world.eventually(() => expect(resent).toContain("SECOND"));
    expect(resent[0]).toBe("FIRST");

    isStoreDown = false;
    const reader = team.open(team.join("bob"));
    await world.eventually(() => expect(reader.text).toBe(page.text));
  });
