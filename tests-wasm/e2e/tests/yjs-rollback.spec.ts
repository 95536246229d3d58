/** A document on a provider that was restored from a backup, and has since used the lost places again. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Remuda } from "remuda";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { put, startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";

const textOf = ({ doc }: RemudaProvider): string => doc.getText().toJSON();

async function type(provider: RemudaProvider, text: string): Promise<void> {
  provider.doc.getText().insert(textOf(provider).length, text);
  await provider.whenArchived();
}

test("lost text returns after three new edits, to a reader that replays the stream", async ({ programs }) => {
  const team = await startHosted(programs);
  const [data, backup] = ["data", "backup"].map((name) => join(programs.folder, name)) as [string, string];
  const open = async (remuda: Remuda): Promise<RemudaProvider> => {
    const provider = new RemudaProvider(remuda, "plan", new Y.Doc(), { presence: false });
    programs.cleanups.push(() => provider.doc.destroy());
    await provider.whenSynced;
    return provider;
  };
  const restartFrom = async (from: string, to: string): Promise<void> => {
    await team.host.end("SIGTERM");
    rmSync(to, { recursive: true, force: true });
    cpSync(from, to, { recursive: true });
    await team.host.start();
  };
  const author = await open(await team.join("author"));
  await type(author, "old ");
  await restartFrom(data, backup);
  await type(author, "lost ");
  author.disconnect();
  await restartFrom(backup, data);

  const remuda = await team.join("colleague");
  const colleague = await open(remuda);
  for (let edit = 0; edit < 3; edit++) await type(colleague, "new ");
  await put(remuda, "first");

  const errors: string[] = [];
  author.on("connection-error", ({ code }) => errors.push(code));
  const firstSynced = new Promise((resolve) =>
    author.once("sync", () => resolve(author.durableDoc.getText().toJSON())),
  );
  author.connect();
  expect(await firstSynced).toMatch(/lost .*new |new .*lost /);
  expect(errors).toContain("client/stream-rolled-back");
  await expect.poll(() => textOf(colleague)).toBe(textOf(author));
});
