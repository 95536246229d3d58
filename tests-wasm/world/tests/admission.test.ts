/** The access endpoint and the route for unread marks admit the same users. */
import { startPortal } from "../support/portal.js";
import { refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const scope of ["tenant", "set"])
  test(`a state from before a removal from the ${scope} admits nobody by any route`, async (world) => {
    const portal = startPortal(world, { encrypted: true });
    const routes = async (user: string): Promise<boolean[]> => [
      (await portal.unread([{ tenant: "acme", lane: "chat" }], user)).length > 0,
      (await refusal(portal.join("acme", user).then((client) => client.close()))) === "accepted",
    ];
    await portal.say("acme", "hello");
    expect(await routes("mallory")).toEqual([true, true]);
    const backup = new Map(portal.owner.state.rows);
    await (scope === "set" ? portal.streams : await portal.streams.get("acme")).removeMember("mallory", {
      force: true,
    });
    expect([await routes("mallory"), await routes("alice")]).toEqual([
      [false, false],
      [true, true],
    ]);

    portal.owner.state.rows = backup;
    for (const user of ["mallory", "alice"]) {
      expect(await routes(user)).toEqual([false, false]);
      portal.provider.restart();
    }
    await (await portal.streams.get("acme")).confirmMembers(["alice"]);
    expect([await routes("mallory"), await routes("alice")]).toEqual([
      [false, false],
      [true, true],
    ]);
  });
