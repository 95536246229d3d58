/** Members upload, list, read and delete files. */
import { collect } from "../../support/demo-user.js";
import { wasDisturbed } from "../checks/calls.js";
import { confirmDurable } from "../checks/log.js";
import { isOwed, mayBeAnothers } from "../excuses.js";
import { describe, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { OPERATOR_STEPS } from "./operator.js";
import { codeOf, type Probe, probing } from "./probe.js";
import { type Action, inTab, make, type StepKind, TABS } from "./step.js";

/** A large file has two chunks. */
const FILE_BYTES = { small: 0, large: 600_000 };

const storedFiles = (stage: Stage, { tenant }: Visit): Item[] =>
  stage.model.of(tenant, "file").filter((it) => it.durableAtMs && isOwed(stage, it));

export const upload: Action = async (stage, visit, size) => {
  const item = make(stage, visit, "file");
  const content = item.text.padStart(FILE_BYTES[size] ?? 0);
  const options = stage.options.draw("putFile");
  // A queue keeps its file on the device, so it has no such option.
  if (visit.queue) delete options.cache;
  const file = [new Blob([content]), { lane: "chat", ...options }] as const;
  const reference = await (visit.queue?.add(...file) ?? visit.tab.imports.files.putFile(visit.client, ...file));
  stage.files.set(item, { reference, content });
  item.storedAtMs = stage.world.now;
  if (options.cache !== false) visit.cachedFiles.add(item);
  for (const field of ["name", "type"].filter((it) => it in options && options[it] !== reference[it]))
    stage.model.report(`results/putFile:${field}`, `${describe(item)} has ${reference[field]}`);
  if (!visit.queue) confirmDurable(stage, visit.device, item);
};

/** The list has every file. The latest one has its content, whatever the provider answers. */
const download: Action = async (stage, visit) => {
  const [{ model, files, world }, { client, tab }] = [stage, visit];
  const [items, listed, startMs] = [storedFiles(stage, visit), new Set<string>(), world.now];
  for await (const { hash } of tab.imports.files.listFiles(client)) listed.add(hash);
  const unlisted = items.find((it) => !listed.has(files.get(it).reference.hash) && isOwed(stage, it));
  if (unlisted && !wasDisturbed(stage, visit, startMs))
    model.report("delivery/file-unlisted", `${visit} does not list ${describe(unlisted)}`);
  const item = items.at(-1);
  if (!item) return;
  const { reference, content } = files.get(item);
  const options = stage.options.draw("getFile");
  const reading = tab.imports.files.getFileBlob(client, reference, options);
  const blob = await reading.catch((thrown) => (item.deletion ? null : Promise.reject(thrown)));
  if (blob && options.cache !== false) visit.cachedFiles.add(item);
  if (blob?.type === "text/html") model.report("access/file-runs-scripts", `${visit} reads ${describe(item)}`);
  if (blob && (await blob.text()) !== content) model.report("access/file-changed", `${visit} reads ${describe(item)}`);
};

const deleteFile: Action = async (stage, visit) => {
  const item = storedFiles(stage, visit).find((it) => it.user === visit.user && !mayBeAnothers(stage, it));
  if (!item) return;
  item.deletion = { startedAtMs: stage.world.now, device: visit.device };
  await visit.tab.imports.files.deleteFile(visit.client, stage.files.get(item).reference);
  item.deletion.doneAtMs = stage.world.now;
};

/** A reader who would wait for ever for a queued file learns that it was deleted. */
async function withdrawFiles({ stage, tenant, check, guest }: Probe): Promise<void> {
  const { tab, client } = await guest();
  const { files } = tab.imports;
  const queue = await files.fileQueue(client);
  tab.device.setOnline(false);
  const kept = await queue.add("kept", { lane: "log" });
  const discarded = await queue.add("discarded", { lane: "log" });
  await queue.discard(discarded);
  check(
    "discard",
    queue.files.map(({ reference }) => reference),
    [kept],
  );
  tab.device.link.restore();
  client.online(true);
  queue.retry();
  await queue.whenUploaded();
  check("whenUploaded", await (await files.getFileBlob(client, kept, { cache: false, retryMs: 0 })).text(), "kept");
  await files.deleteFile(client, kept);
  const { model } = stage;
  const isKnown = ({ deletion }: Item): boolean =>
    Boolean(deletion?.doneAtMs) &&
    !model.had("restore", tenant.name) &&
    !model.had("lie", deletion.device) &&
    !model.had("lie", "owner");
  const earlier = model.of(tenant, "file").filter(isKnown);
  for (const reference of [kept, discarded, ...earlier.map((it) => stage.files.get(it).reference)]) {
    const code = await codeOf(() => files.getFileBlob(client, reference, { retryMs: Infinity }));
    check("deleted-file", code, "client/file-not-found");
  }
}

/** The stream is recovered while a user is away. The queued file follows it, and the uploaded one stays the user's own. */
async function carryFiles({ stage, tenant, check, guest }: Probe): Promise<void> {
  const before = await guest();
  const { device, imports } = before.tab;
  const uploaded = await imports.files.putFile(before.client, "uploaded", { lane: "log" });
  const queue = await imports.files.fileQueue(before.client);
  device.setOnline(false);
  const queued = await queue.add("queued", { lane: "log" });
  await before.tab.close();
  await OPERATOR_STEPS.recover.run(stage, tenant.name);
  device.setOnline(true);
  const { remuda, files } = device.open().imports;
  const client = await remuda.connect(`/${tenant.name}`);
  await (await files.fileQueue(client)).whenUploaded();
  check("copied-file", await (await files.getFileBlob(client, uploaded, { cache: false })).text(), "uploaded");
  await files.deleteFile(client, uploaded);
  const hashes = (await collect(files.listFiles(client))).map(({ hash }) => hash);
  check("carried-files", [hashes.includes(queued.hash), hashes.includes(uploaded.hash)], [true, false]);
}

export const FILE_STEPS: Record<string, StepKind> = {
  upload: { args: [TABS, ["small", "small", "large"]], isEveryday: true, isProbe: true, run: inTab("putFile", upload) },
  download: { args: [TABS], isProbe: true, needs: ["upload"], run: inTab("getFile", download) },
  deleteFile: { args: [TABS], isProbe: true, needs: ["upload"], run: inTab("deleteFile", deleteFile) },
  withdrawFiles: probing(withdrawFiles),
  carryFiles: probing(carryFiles),
};
