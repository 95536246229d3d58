/** An edit's time to the remote screen, with and without verified authors. Both streams are encrypted, and rounds alternate. */
import { setTimeout as sleep } from "node:timers/promises";
import { startHosted } from "../support/hosted.js";
import { median } from "../support/measuring.js";
import { test } from "../support/programs.js";

const ROUNDS = 150;

test("authors", async ({ browser, programs }) => {
  async function pair(authors: boolean) {
    const state = `${programs.folder}/state-${authors}`;
    const { url } = await startHosted(programs, { encrypted: true, authors, state }, [], `data-${authors}`);
    const [writer, reader] = await Promise.all(
      ["alice", "bob"].map(async (value) => {
        const context = await programs.own(browser.newContext());
        await context.addCookies([{ name: "user", value, url }]);
        const page = await context.newPage();
        await page.goto(`${url}/team.html`);
        await page.evaluate(async () => {
          await import(/src="(.*?)"/.exec(await (await fetch("app.html")).text())[1]);
          const provider = new team.RemudaProvider(app.remuda.connect("/access"), "notes", new team.Y.Doc());
          Object.assign(window, { text: provider.doc.getText(), times: [] });
          text.observe(() => {
            document.body.textContent = text.toJSON();
            times.push(performance.timeOrigin + performance.now());
          });
          await provider.whenSynced;
        });
        return page;
      }),
    );
    return {
      async type() {
        await writer.evaluate(() => text.insert(0, "x"));
        await sleep(150);
      },
      async medianMs() {
        await reader.waitForFunction((count) => times.length === count, ROUNDS);
        const [sent, arrived] = await Promise.all([writer, reader].map((page) => page.evaluate(() => times)));
        return median(sent.map((atMs, round) => arrived[round] - atMs).slice(5));
      },
    };
  }
  const pairs = [await pair(false), await pair(true)];
  for (let round = 0; round < ROUNDS; round++) for (const { type } of pairs) await type();
  const [plain, signed] = await Promise.all(pairs.map(({ medianMs }) => medianMs()));
  console.log(`bench: edit to remote screen, without authors = ${plain.toFixed(2)} ms`);
  console.log(`bench: edit to remote screen, with authors = ${signed.toFixed(2)} ms`);
  console.log(`bench: edit to remote screen, with authors over without = ${(signed / plain).toFixed(2)} x`);
});
