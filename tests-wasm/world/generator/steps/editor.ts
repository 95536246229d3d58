/** What honest users do with the document. It has a map, and a text whose words are items. */
import { confirmDurable } from "../checks/log.js";
import { despiteListeners } from "../listeners.js";
import { type Item, TEXTS } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { insertedBy } from "../yjs-ids.js";
import { type Action, CHOICES, chosen, inTab, make, type StepKind, TABS } from "./step.js";

/** More than one record takes. */
const PASTE = "lorem ipsum ".repeat(6_000);
/** An answer crosses an ordinary link within this time. */
const ANSWER_MS = 22;

async function save(stage: Stage, { page, device }: Visit, item: Item): Promise<void> {
  await page.whenStored();
  item.storedAtMs = stage.world.now;
  item.page.onStored?.();
  await page.whenDurable();
  // Such a page may lack the record that took the id (`MECHANISMS.md`). The edit counts once the page says "Saved".
  if (stage.model.hasTakenIds(item) && !page.synced) return;
  confirmDurable(stage, device, item);
}

export function edit(stage: Stage, visit: Visit): Promise<void> {
  const item = make(stage, visit, "edit");
  item.ids = insertedBy(visit, () => visit.page.doc.getMap().set(item.text, true));
  return save(stage, visit, item);
}

/** The words of the page's text, each with its index. */
const wordsOf = ({ page }: Visit): RegExpExecArray[] => [...page.doc.getText("text").toString().matchAll(TEXTS)];

/** Inserts a word between two others, after `filler`. */
export function type(stage: Stage, visit: Visit, choice: string, filler = ""): Promise<void> {
  const item = make(stage, visit, "edit");
  const ends = wordsOf(visit).map((word) => word.index + word[0].length);
  const index = chosen([0, ...ends], choice);
  item.ids = insertedBy(visit, () => visit.page.doc.getText("text").insert(index, filler + item.text));
  visit.undoable.push(item);
  return save(stage, visit, item);
}

/** Notes the edit that takes `earlier` back. No edit is reversed twice, so the last one of a word says whether it stays. */
function reverse(stage: Stage, visit: Visit, earlier: Item): Item {
  earlier.isReversed = true;
  const reversal = { word: earlier.reversal?.word ?? earlier.text, isDeletion: !earlier.reversal?.isDeletion };
  return Object.assign(make(stage, visit, "edit"), { reversal });
}

/** Deletes a word that anybody has typed. */
export async function erase(stage: Stage, visit: Visit, choice: string): Promise<void> {
  const typed = (text: string): Item => stage.model.items.get(text);
  const isErasable = ([text]: string[]): boolean => typed(text)?.tenant === visit.tenant && !typed(text).isReversed;
  const word = chosen(wordsOf(visit).filter(isErasable), choice);
  if (!word) return;
  const item = reverse(stage, visit, typed(word[0]));
  despiteListeners(() => visit.page.doc.getText("text").delete(word.index, word[0].length));
  visit.undoable.push(item);
  await save(stage, visit, item);
}

const undo: Action = async (stage, visit) => {
  const last = visit.undoable.at(-1);
  // Yjs would pass over an edit that has no effect left, and undo an earlier one.
  if (!last || last.isReversed) return;
  // An edit whose ids were taken has new ones, which the application's `UndoManager` does not know (`MECHANISMS.md`).
  const sets = visit.undoManager.undoStack.slice(-1).flatMap((it) => [it.insertions, it.deletions]);
  const isMoved = stage.model.takenIds.some(({ client, clock }) =>
    sets.some(({ clients }) => clients.get(client)?.some((it) => it.clock + it.len > clock)),
  );
  if (isMoved) return;
  const item = reverse(stage, visit, visit.undoable.pop());
  item.ids = insertedBy(visit, () => visit.undoManager.undo());
  await save(stage, visit, item);
};

const archive: Action = async ({ model, ledger }, visit) => {
  const own = model.of(visit.tenant, "edit").find(({ page }) => page === visit);
  await visit.page.whenArchived();
  const isStored = !own || ledger.snapshots.some(({ atMs }) => atMs >= own.madeAtMs);
  if (!isStored && !(model.had("lie", visit.device, own.madeAtMs) && model.excuse("writer-deceived", own)))
    model.report("assurances/archived-without-snapshot", `${visit}`);
};

/** The provider or the tab dies when the provider has accepted a large edit, and has not made it durable. */
const pasteAndCrash: Action = (stage, visit, victim) => {
  const { model, ledger, site, world } = stage;
  const saving = type(stage, visit, "8", PASTE);
  ledger.onArrival.set(visit.undoable.at(-1), async () => {
    await world.timer(ANSWER_MS);
    if (stage.calm.signal.aborted) return;
    if (victim === "tab") visit.tab.crash();
    else if (site.provider.isRunning) {
      model.note("outage", "provider");
      site.provider.restart();
    }
  });
  return saving;
};

/** The user edits while the document is disconnected. The edit is sent after `connect`. */
const editDisconnected: Action = async (stage, visit) => {
  const { page } = visit;
  page.disconnect();
  if (page.synced || page.wsconnected) stage.model.report("results/disconnect", `${visit}`);
  const reconnect = new Promise((resolve) => visit.tab.realm.scope.setTimeout(() => resolve(page.connect()), 500));
  await Promise.all([edit(stage, visit), reconnect]);
};

const onDocument = { streamClass: "fast", isProbe: true } as const;

export const EDITOR_STEPS: Record<string, StepKind> = {
  edit: { ...onDocument, args: [TABS], isEveryday: true, run: inTab("edit", edit) },
  type: { ...onDocument, args: [TABS, CHOICES], isEveryday: true, run: inTab("edit", type) },
  erase: { ...onDocument, args: [TABS, CHOICES], isEveryday: true, run: inTab("edit", erase) },
  undo: { ...onDocument, args: [TABS], run: inTab("edit", undo) },
  paste: {
    ...onDocument,
    args: [TABS, CHOICES],
    run: inTab("edit", (stage, visit, at) => type(stage, visit, at, PASTE)),
  },
  pasteAndCrash: {
    args: [TABS, ["provider", "provider", "tab"]],
    streamClass: "fast",
    isCommon: true,
    run: inTab("edit", pasteAndCrash),
  },
  editDisconnected: { ...onDocument, args: [TABS], run: inTab("edit", editDisconnected) },
  archive: { ...onDocument, args: [TABS], run: inTab("whenArchived", archive) },
  prove: { ...onDocument, args: [TABS], run: inTab("whenProven", (_, { page }) => page.whenProven()) },
};
