/** Members upload, list, read and delete files. */
import { wasDisturbed } from "../checks/calls.js";
import { confirmDurable } from "../checks/log.js";
import { isOwed, mayBeAnothers } from "../excuses.js";
import { describe, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { type Action, inTab, make, type StepKind, TABS } from "./step.js";

/** A large file has two chunks. */
const FILE_BYTES = { small: 0, large: 600_000 };

const storedFiles = (stage: Stage, { tenant }: Visit): Item[] =>
  stage.model.of(tenant, "file").filter((it) => it.durableAtMs && isOwed(stage, it));

export const upload: Action = async (stage, visit, size) => {
  const item = make(stage, visit, "file");
  const content = item.text.padStart(FILE_BYTES[size] ?? 0);
  const file = [new Blob([content]), { lane: "chat" }] as const;
  const reference = await (visit.queue?.add(...file) ?? visit.tab.imports.files.putFile(visit.client, ...file));
  stage.files.set(item, { reference, content });
  item.storedAtMs = stage.world.now;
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
  const reading = tab.imports.files.getFileBlob(client, reference);
  const blob = await reading.catch((thrown) => (item.deletion ? null : Promise.reject(thrown)));
  if (blob && (await blob.text()) !== content) model.report("access/file-changed", `${visit} reads ${describe(item)}`);
};

const deleteFile: Action = async (stage, visit) => {
  const item = storedFiles(stage, visit).find((it) => it.user === visit.user && !mayBeAnothers(stage, it));
  if (!item) return;
  item.deletion = { startedAtMs: stage.world.now, device: visit.device };
  await visit.tab.imports.files.deleteFile(visit.client, stage.files.get(item).reference);
  item.deletion.doneAtMs = stage.world.now;
};

export const FILE_STEPS: Record<string, StepKind> = {
  upload: { args: [TABS, ["small", "small", "large"]], isEveryday: true, isProbe: true, run: inTab("putFile", upload) },
  download: { args: [TABS], isProbe: true, needs: ["upload"], run: inTab("getFile", download) },
  deleteFile: { args: [TABS], isProbe: true, needs: ["upload"], run: inTab("deleteFile", deleteFile) },
};
