/** A document says why it cannot start. */
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("a document syncs once its access endpoint is back", async (world) => {
  const team = await startTeam(world);
  team.portal = 502;
  const connection = team.join("ada");
  const provider = team.open(connection).type("early");
  await expect(connection).rejects.toMatchObject({ code: "client/access-unreachable" });
  await world.eventually(() => expect(provider.error?.code).toBe("client/access-unreachable"));
  team.portal = 0;
  await provider.whenDurable();
  expect([provider.durableDoc.getText().toJSON(), provider.error]).toEqual(["early", null]);
});
