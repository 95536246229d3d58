/** A document says why it cannot start or connect, in a browser and on the self-hosted provider. */
import { connect } from "remuda";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";

test("a document syncs once its access endpoint is back", async ({ programs }) => {
  const team = await startHosted(programs);
  team.portal = 502;
  const connection = connect(team.url, { token: "ada" });
  const provider = new RemudaProvider(connection, "page", new Y.Doc());
  programs.cleanups.push(
    () => provider.remuda?.close(),
    () => provider.doc.destroy(),
  );
  provider.doc.getText().insert(0, "early");
  await expect(connection).rejects.toMatchObject({ code: "client/access-unreachable" });
  await expect.poll(() => provider.error?.code).toBe("client/access-unreachable");
  team.portal = 0;
  await provider.whenDurable();
  expect([provider.durableDoc.getText().toJSON(), provider.error]).toEqual(["early", null]);
});

test("a page on an origin that the provider refuses says so", async ({ programs, page }) => {
  const team = await startHosted(programs);
  const origin = team.url.replace("127.0.0.1", "localhost");
  await page.goto(`${origin}/editors.html?editor=status`);
  await expect(page.locator("main")).toContainText(new RegExp(`client/origin-refused.*--origin.*${origin}`));
});
