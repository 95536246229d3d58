/** A member exports a page, and the whole wiki, for an outside auditor. */
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { test } from "../support/wiki-team.js";

test("the export of a page has only that page's text, and the wiki's has every page", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Salaries", "These are secret.");
  await ada.verified();
  await ada.addPage("Contract", "We pay 100.");
  await ada.verified();
  await ada.part("badge").click();
  for (const scope of ["page", "all"]) {
    const [auditor] = await Promise.all([ada.context.waitForEvent("page"), ada.part(`audit-export-${scope}`).click()]);
    if (scope === "page") await expect(auditor.getByText(/^Lanes: \w{8}… \("Contract"\)\./)).toBeVisible();
    await expect(auditor.getByTestId("verdict")).toHaveAttribute("data-result", "verified", { timeout: 60_000 });
    await expect(auditor.getByTestId("documents")).toContainText(/\(Contract\)Edited by.*\(Ada\)We pay 100\./);
    await expect(auditor.getByTestId("documents").getByText("These are secret.")).toHaveCount(scope === "all" ? 1 : 0);
    await expect(auditor.getByTestId("report")).toContainText("The wiki server at");
    await look(auditor, `export-${scope}`);
    await auditor.close();
  }
});
