/** A batch touches only the documents that it changes. */
import { startAuthorAndReader } from "../support/author-and-reader.js";
import { expect, test } from "../support/test.js";

for (const count of [3, 40])
  test(`keystrokes in one of ${count} open documents touch no other`, async (world) => {
    const { author, reader, open } = await startAuthorAndReader(world);
    const written = open(author, "page 0");
    await written.type("a").whenDurable();
    const [shown, ...idle] = Array.from({ length: count }, (_, at) => open(reader, `page ${at}`));
    await Promise.all([shown, ...idle].map((page) => page.whenProven()));
    await written.type("b").whenDurable();
    await world.sleep(60_000);

    // A provider sets this field whenever its document is looked at, with or without an event.
    const touches = { shown: 0, idle: 0 };
    for (const page of [shown, ...idle])
      Object.defineProperty(page, "wsconnecting", { set: () => void touches[page === shown ? "shown" : "idle"]++ });
    for (const letter of "cdefg") await written.type(letter).whenDurable();
    await world.eventually(() => expect(shown.durable).toMatchObject({ checkpoint: written.durable.checkpoint }));
    expect([shown.text, touches.shown >= 5, touches.idle]).toEqual(["abcdefg", true, 0]);
    for (const page of idle) expect([page.evidence, page.completeness]).toEqual([shown.evidence, "proven"]);

    idle[1].disconnect();
    for (const at of [1, 2]) await open(author, `page ${at}`).type("news").whenDurable();
    idle[1].connect();
    for (const page of idle.slice(0, 2))
      await world.eventually(() =>
        expect([page.durableDoc.getText().toJSON(), page.completeness]).toEqual(["news", "proven"]),
      );
  });

test("an idle document emits `durable` for the batches of other lanes once it has a listener", async (world) => {
  const { author, reader, open } = await startAuthorAndReader(world);
  const [written, idle] = [open(author, "busy"), open(reader, "idle")];
  await written.type("a").whenDurable();
  await idle.whenProven();
  for (const letter of "bcd") await written.type(letter).whenDurable();
  await world.sleep(1_000);
  const [emitted, expected] = [[], []];
  idle.on("durable", ({ checkpoint }) => emitted.push(checkpoint));
  for (const letter of "efg") {
    await written.type(letter).whenDurable();
    expected.push(written.evidence);
  }
  await world.sleep(1_000);
  expect(emitted).toEqual(expected);
});
