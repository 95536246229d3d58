/** Check 1 without a network: a page starts from its device, and shows what the device has stored. */
import { isOwed } from "../excuses.js";
import { describe, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { reflects } from "./assurances.js";

/** Whether anything since `sinceMs` may have emptied the device, or made its data unusable. */
function mayLackData({ model }: Stage, { device, user, tenant, openedAtMs }: Visit, sinceMs: number): boolean {
  return (
    Boolean(tenant.deletion ?? tenant.documentDeletion) ||
    (["sign-in", "breakdown", "lie"] as const).some((cause) => model.had(cause, device)) ||
    (["copy", "overwrite"] as const).some((cause) => model.had(cause, tenant.name, sinceMs)) ||
    model.had("expired-sign-in", device, openedAtMs) ||
    model.had("sign-out", `${user} on ${device}`, sinceMs) ||
    model.had("removal", tenant.member(user), sinceMs)
  );
}

/** Call it when `visit` opens. The function that it returns checks the page once that has had the time to load. */
export function expectOfflineStart(stage: Stage, visit: Visit): () => void {
  const { model, tabs } = stage;
  const isSameSeat = (it: Visit): boolean => it.device === visit.device && it.tenant === visit.tenant;
  const earlier = [...tabs.values()].find((it) => isSameSeat(it) && it.chat && it.isConfirmed && it.hasConnected);
  const shown = earlier?.options.from === "start" ? earlier.messages.map(({ data }) => data) : [];
  const stored = model.of(visit.tenant, "edit").filter((it) => it.page === earlier && it.storedAtMs);
  return () => {
    if (!earlier || !visit.isOpen || mayLackData(stage, visit, earlier.openedAtMs)) return;
    const message = shown.find((text) => !model.isErased(text) && !visit.messages.some(({ data }) => data === text));
    const edit = stored.find((it) => !reflects(visit.edits, it));
    if (!visit.chat) model.report(`offline/no-start:${visit.error ?? "silent"}`, `${visit}`);
    else if (message) model.report("offline/lacks-message", `${visit} lacks ${message}`);
    else if (edit) model.report("offline/lacks-edit", `${visit} lacks ${describe(edit)}`);
  };
}

/**
 * `visit` has started without a network. It must show the messages, files and own edits of the device's `earlier` pages,
 * and the durable edits that the pages in `lastOpen` had when they closed.
 */
export async function checkSeen(stage: Stage, visit: Visit, earlier: Visit[], lastOpen: Visit[]): Promise<void> {
  const [{ model, files }, { tenant, tab, client, chat }] = [stage, visit];
  const isKept = (it: Visit): boolean =>
    it.tenant === tenant && it.chat && it.isConfirmed && !mayLackData(stage, visit, it.openedAtMs);
  const pages = earlier.filter(isKept);
  if (pages.length === 0) return;
  if (!chat) return model.report(`offline/no-start:${visit.error ?? "silent"}`, `${visit}`);
  const report = (item: Item | undefined): void =>
    item && model.report(`offline/lacks-${item.kind}`, `${visit} lacks ${describe(item)}`);

  // Each value of `from` has its own stored messages.
  const messages = pages.filter((it) => it.options.from === visit.options.from).flatMap((it) => it.messages);
  const lackedMessage = () =>
    messages.find(({ data }) => !model.isErased(data) && !visit.messages.some((it) => it.data === data));
  if (visit.options.from === "last" && lackedMessage()) visit.messages.unshift(...(await chat.loadEarlier(1_000)));
  visit.hasNews = true;
  report(model.items.get(lackedMessage()?.data));

  const wasSeen = (item: Item): boolean =>
    (item.storedAtMs && pages.includes(item.page as Visit)) ||
    (item.durableAtMs && pages.some((it) => lastOpen.includes(it) && reflects(it.edits, item)));
  report(model.of(tenant, "edit").find((it) => isOwed(stage, it) && wasSeen(it) && !reflects(visit.edits, it)));

  for (const item of new Set(pages.flatMap(({ cachedFiles }) => [...cachedFiles]))) {
    if (item.deletion) continue;
    const { reference, content } = files.get(item);
    const reading = tab.imports.files.getFileBlob(client, reference, { retryMs: 0 }).then((blob) => blob.text());
    if ((await reading.catch((thrown) => thrown.code ?? Promise.reject(thrown))) !== content) report(item);
  }
}
