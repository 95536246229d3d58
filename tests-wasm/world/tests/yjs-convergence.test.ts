/** Two devices edit one document, while the provider is killed and each of them is offline for a while. */
import { startDemoTeam } from "../support/demo-members.js";
import { expect, test } from "../support/test.js";

const OPERATIONS = 1_000;
/** The operations of one device between two events. */
const BURST = 25;

test("1,000 operations on two devices converge through crashes and offline periods, and none is lost", async (world) => {
  const [{ join, provider }, random] = [startDemoTeam(world), world.random.fork("story")];
  const writers = [join(), join()];
  for (const writer of writers) await writer.sync();

  // A mark is inserted once and never deleted.
  const marks: string[] = [];
  while (marks.length < OPERATIONS) {
    for (const [number, { page }] of writers.entries()) {
      const text = page.doc.getText();
      for (let index = 0; index < BURST; index++) {
        const at = random.between(0, text.length);
        if (index % 5 === 4 && at < text.length) text.delete(at, Math.min(3, text.length - at));
        else text.insert(at, `${number}`);
        marks.push(`${marks.length}`);
        page.doc.getArray("marks").push(marks.slice(-1));
      }
      await world.sleep(random.between(1, 400));
    }
    const [event, writer] = [random.fraction(), random.pick(writers)];
    if (event < 0.15) provider.restart();
    else if (event < 0.45) writer.offline(!writer.isOffline);
  }
  for (const { tab } of writers) tab.device.link.restore();

  const pages = writers.map(({ page }) => page);
  await world.eventually(() => {
    expect(pages.map(({ doc }) => doc.getArray("marks").length)).toEqual([OPERATIONS, OPERATIONS]);
    expect(pages[0].text).toBe(pages[1].text);
  });
  for (const { doc } of pages) expect(doc.getArray("marks").toJSON().sort()).toEqual(marks.sort());
  await Promise.all(pages.map((page) => page.whenDurable()));
});
