/** The `wiki-merge` and `wiki-strays` fixtures: a team wiki whose owner has an open note about text that a merge removed. */
import { DEMO_PAGES } from "../support/pages.js";
import { expect } from "../support/test.js";
import type { Deploy } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { joinWiki, startWikiServer } from "./team-wiki.js";

export const MERGE = { kept: "The plan.", deleted: "Budget.", displaced: "The supplier agreed." };

/** Ben deletes the block in which Ada types, or only its words. In a block that stays, a `stray` node hides her text. */
export async function captureWikiMerge(fixture: string, deploy: Deploy, deleted: "block" | "words"): Promise<void> {
  const deployment = await deploy({ pages: DEMO_PAGES, hasHost: true });
  const host = await deployment.host();
  const server = await startWikiServer(deployment);
  const ada = await joinWiki(deployment.page, "Ada", /\S+#invite=\S+/.exec(server.output)[0]);
  await ada.addPage("Home", "Welcome.");
  const ben = await joinWiki(await deployment.otherBrowser(), "Ben", await ada.invite());
  await ben.addPage("Plan", MERGE.kept);
  await ben.write(MERGE.deleted);
  await ada.open("Plan");
  await ada.sees(MERGE.deleted);
  await ada.verified();

  await ada.context.setOffline(true);
  await expect(ada.part("badge")).toHaveText("Offline");
  await ada.editor.locator("p").last().click();
  await ada.page.keyboard.press("End");
  await ada.page.keyboard.insertText(MERGE.displaced);
  await expect(ada.part("badge")).toHaveText("Offline, saved here");
  for (const _ of MERGE.deleted) await ben.page.keyboard.press("Backspace");
  if (deleted === "block") await ben.page.keyboard.press("Backspace");
  const remaining = deleted === "block" ? [MERGE.kept] : [MERGE.kept, ""];
  await expect(ben.editor.locator("p")).toHaveText(remaining);
  await ben.verified();
  await ben.context.close();

  await ada.context.setOffline(false);
  await expect(ada.part("displaced")).toContainText(MERGE.displaced);
  await expect(ada.editor.locator("p")).toHaveText(remaining);
  await ada.open("Home");
  await ada.verified();
  await saveBrowser(fixture, ada.page, deployment.origin);
  await server.end();
  await host.end("SIGTERM");
  deployment.save(fixture, ["provider", "wiki"], {});
}
