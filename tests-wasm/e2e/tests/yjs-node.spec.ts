/** The command `remuda keeper`, on the self-hosted provider. */
import type { Remuda } from "remuda";
import { createStream, migrateStream } from "remuda/admin";
import { httpSnapshotStore, lanesOf, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { startHosted } from "../support/hosted.js";
import { expect, REMUDA, test } from "../support/programs.js";

test("`remuda keeper` publishes for a removed author, and the document moves to another stream", async ({
  programs,
}) => {
  const kind = { class: "fast", encrypted: true } as const;
  const team = await startHosted(programs, kind);
  const open = async (remuda: Remuda, doc = new Y.Doc()): Promise<RemudaProvider> => {
    programs.cleanups.push(() => doc.destroy());
    const provider = new RemudaProvider(remuda, "page", doc);
    await provider.whenSynced;
    return provider;
  };
  const [author, reader] = [await team.join("author"), await team.join("reader")];
  const written = await open(author);
  written.doc.getText().insert(0, "left behind");
  await written.whenDurable();
  await author.close();
  await team.admin.removeMember("author");

  const { document: lane } = await lanesOf(reader, "page");
  const keeper = await programs.start([...REMUDA, "keeper", team.url, "--interval", "0.2"], /up to date/, {
    REMUDA_TOKEN: "keeper",
  });
  await keeper.end("SIGTERM");
  expect([keeper.output, keeper.child.exitCode]).toEqual([expect.stringContaining(lane), 0]);
  await expect.poll(() => httpSnapshotStore(reader).get(lane).catch(String)).toBeInstanceOf(Uint8Array);

  const to = await createStream({ ...team.owner, ...kind, name: "next" });
  await migrateStream({
    from: team.admin,
    to,
    copy: async (source, target) => (await open(target, (await open(source)).doc)).whenArchived(),
    redirect: (admin) => Object.assign(team, { admin }),
  });
  expect((await open(await team.join("newcomer"))).doc.getText().toJSON()).toBe("left behind");
});
