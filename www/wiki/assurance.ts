/** The badge, and the panel that explains what is saved and verified. */
import type { Editor } from "@tiptap/core";
import type { Failure, Remuda } from "remuda";
import { checkpointExchange } from "remuda/monitor";
import type { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { plain } from "../audit/words.js";
import { byTestId, digest, element, facts, say } from "../shared/dom.js";
import { Alarm } from "./alarm.js";
import { auditWiki } from "./audit.js";
import { exportActions } from "./audit-export.js";
import { type Comparison, openCompare } from "./compare.js";
import { mark, unmark } from "./confirmed.js";
import { action, confirmAction } from "./dialog.js";
import { openUploads } from "./files/dialogs.js";
import type { Membership } from "./membership.js";
import { showNote } from "./note.js";
import { countUnopened } from "./other-tabs.js";
import { isUnanswered, type SaveState, STRANDED, saveState } from "./save-state.js";
import { openSignIn } from "./sign-in.js";
import type { Workspace } from "./workspace.js";

export const PROVIDER_FAULTS = /^(verify|decode|protocol|evidence)\/|^client\/unexplained-gap$/;
const MARK_MS = 150;
/** With more unsent edits than this, the badge is drawn only every `BUSY_DRAW_MS`. */
const MANY_EDITS = 10;
const BUSY_DRAW_MS = 100;
const STALL_MS = 15_000;
/** A working device stores an edit well within this time. */
const WRITE_MS = 1_500;
/** A provider creates 256 lanes a minute, so the pages of a large import wait that long for their turn. */
const NEW_PAGE_STALL_MS = 60_000 + STALL_MS;
/** The client gives up a dead connection within this time. One that stays open for longer is no outage. */
const SILENT_STALL_MS = 120_000;
const RESTORED = "the wiki was restored from a backup.";
const CAUGHT: SaveState = {
  tone: "bad",
  label: "Check failed",
  detail: "Something that the provider sent failed verification.",
};

export interface Shown {
  provider: RemudaProvider;
  editor: Editor;
  isMissing: boolean;
}

export class Assurance {
  #shown: Shown | null = null;
  /** The space on screen. Verification covers only this one, and saving covers all. */
  #workspace: Workspace | null = null;
  readonly #spaces = new Map<Workspace, { remuda: Remuda; buttons: HTMLElement[] } | null>();
  #isCaught = false;
  #isMarking = false;
  #isDue = false;
  #verified = 0;
  /** When the current wait for an edit to be saved began. */
  #waitingSinceMs: number | null = null;
  /** How much of this tab's text is confirmed in each waiting document. A change is progress. */
  #confirmed = "";
  /** When each document or file store that has unstored edits last had none. */
  #unstoredSinceMs = new Map<object, number>();
  #markTimer: ReturnType<typeof setTimeout> | undefined;
  readonly #sheet = byTestId("assurance");
  readonly #badge = byTestId("badge");
  readonly #alarm: Alarm;

  constructor(private readonly membership: Membership) {
    this.#alarm = new Alarm(membership.remembered);
    this.#badge.addEventListener("click", () => {
      this.#toggle(this.#sheet.hidden);
      byTestId("confirm").focus();
    });
    byTestId("confirm").addEventListener("click", () => this.#toggleMarks());
    document.addEventListener("keydown", ({ key }) => key === "Escape" && this.#toggle(false));
    document.addEventListener("pointerdown", ({ target }) => {
      if (!this.#sheet.contains(target as Node) && !this.#badge.contains(target as Node)) this.#toggle(false);
    });
    addEventListener("beforeunload", (event) => {
      if ([...this.#providers, ...this.#files, membership.drafts].some(({ stored }) => !stored)) event.preventDefault();
    });
    for (const name of ["online", "offline", "storage"]) addEventListener(name, this.#update);
    membership.addEventListener("change", this.#update);
    setInterval(this.#update, STALL_MS / 10);
  }

  add(workspace: Workspace): void {
    this.#spaces.set(workspace, null);
    this.#workspace ??= workspace;
    for (const name of ["status", "page"]) workspace.library.addEventListener(name, this.#update);
    workspace.files.addEventListener("status", this.#update);
    workspace.closed.addEventListener("abort", () => {
      this.#spaces.delete(workspace);
      if (this.#workspace === workspace) this.select(this.#workspaces[0] ?? null);
    });
    // The badge must know of unsent imported pages before it can say Saved. The list of spaces reports a failed start.
    void Promise.allSettled([workspace.remuda, workspace.index.whenLoaded]).then(([opened]) => {
      if (opened.status === "fulfilled" && !workspace.closed.aborted) this.#follow(workspace, opened.value);
    });
  }

  select(workspace: Workspace | null): void {
    if (workspace === this.#workspace) return;
    this.#workspace = workspace;
    this.#drawButtons();
  }

  get #workspaces(): Workspace[] {
    return [...this.#spaces.keys()];
  }

  get #providers(): RemudaProvider[] {
    return this.#workspaces.flatMap(({ library }) => library.providers);
  }

  get #files(): Workspace["files"][] {
    return this.#workspaces.map(({ files }) => files);
  }

  #drawButtons(): void {
    const confirm = byTestId("confirm");
    const buttons = (this.#workspace && this.#spaces.get(this.#workspace)?.buttons) ?? [];
    while (confirm.nextSibling) confirm.nextSibling.remove();
    confirm.after(...buttons, this.#alarm.reopen);
    this.#update();
  }

  #follow(workspace: Workspace, remuda: Remuda): void {
    remuda.addEventListener("status", this.#update);
    remuda.addEventListener("failure", ({ detail }) => this.#failed(detail.failure));
    this.#alarm.restore(remuda).catch((thrown: unknown) => console.warn("The stored evidence was not read.", thrown));
    const exchange = checkpointExchange(remuda, {
      state: { get: (key) => localStorage.getItem(key), set: (key, value) => localStorage.setItem(key, value) },
    });
    exchange.addEventListener("error", ({ detail }) =>
      console.warn("A checkpoint was not kept for comparison.", detail),
    );
    const compared = ({ evidence, code, message }: Comparison): void => {
      if (!evidence || !code) return;
      this.#caught();
      this.#alarm.addConflict({ code, explanation: message, atMs: Date.now(), evidence });
    };
    exchange.addEventListener("comparison", ({ detail }) => compared(detail));
    const compare = (): Promise<void> => openCompare(exchange, compared);
    const buttons = [action("Compare with a teammate", { class: "plain", "data-testid": "compare" }, compare)];
    if (this.membership.info.kind === "team") {
      const audit = (): Promise<void> => auditWiki(workspace, exchange);
      buttons.push(
        action(
          `Audit this ${workspace.space.isPrivate ? "space" : "wiki"}`,
          { class: "plain", "data-testid": "audit" },
          audit,
        ),
        ...exportActions(workspace, () => this.#shown?.provider),
      );
    }
    this.#spaces.set(workspace, { remuda, buttons });
    if (workspace === this.#workspace) this.#drawButtons();
  }

  show(shown: Shown | null): void {
    this.#shown = shown;
    this.#update();
  }

  #failed({ code, meaning, evidence, atMs }: Failure): void {
    if (!PROVIDER_FAULTS.test(code)) return;
    this.#caught();
    this.#alarm.add({ code, explanation: plain(code, meaning), atMs, evidence });
  }

  /** The badge stays red until the tab is reloaded. */
  #caught(): void {
    this.#isCaught = true;
    this.#update();
  }

  /** Hundreds of documents can change state together, so their events share one redraw. */
  readonly #update = (): void => {
    if (this.#isDue) return;
    this.#isDue = true;
    const draw = (): void => {
      this.#isDue = false;
      this.#draw();
    };
    if (Number(this.#badge.dataset.pending) > MANY_EDITS) setTimeout(draw, BUSY_DRAW_MS);
    else queueMicrotask(draw);
  };

  #draw(): void {
    const workspace = this.#workspace;
    if (!workspace) return;
    const { tree, membership, space } = workspace;
    const status = this.#spaces.get(workspace)?.remuda.status;
    const provider = this.#shown?.provider ?? tree;
    // Edits to a moved page or a lost space get their own note and label, so that they hide no other page's state.
    const counted = this.#workspaces.filter((it) => it === workspace || !it.space.hasLeft);
    const late = counted.flatMap((it) => it.lateEdits.map(({ lane }) => it.library.peek(lane)));
    const stranded = counted.flatMap((it) => it.strandedEdits.map(({ lane }) => it.library.peek(lane)));
    const providers = counted.flatMap((it) => [...it.library.providers, ...it.otherTabs.unlisted]);
    const all = providers.filter((it) => it === provider || !late.includes(it.doc));
    const following = providers.filter(
      (it) => it.pendingDurable > 0 && !all.includes(it) && !stranded.includes(it.doc),
    );
    const hasLostEdits = membership.allSpaces.some((it) => it.hasLeft && it.remembered.get("hasUnsent"));
    const hasStranded = hasLostEdits || stranded.length > 0;
    const files = counted.filter((it) => it === workspace || it.files.uploads.length > 0).map((it) => it.files);
    const connection = !navigator.onLine ? "offline" : status?.connection === "open" ? "open" : "connecting";
    const imported = counted.reduce((sum, { index }) => sum + index.unsent.size, 0);
    const uncounted = counted.reduce((sum, it) => sum + (it.otherTabs.uncounted ?? 1), 0);
    const opened = this.#workspaces.filter((it) => this.#spaces.get(it)).map((it) => it.space.id);
    const unread = uncounted + countUnopened(membership, opened);
    const queue = { stored: true, pendingDurable: imported + unread + following.length, saveError: null };
    const pending = [...all, queue].reduce((sum, { pendingDurable }) => sum + pendingDurable, 0);
    const waiting = all.filter(({ pendingDurable }) => pendingDurable > 0);
    const confirmed = waiting.map(({ doc, durableDoc }) => Y.getState(durableDoc.store, doc.clientID)).join();
    const areNew = connection === "open" && waiting.every(({ durableDoc }) => durableDoc.store.clients.size === 0);
    if (confirmed !== this.#confirmed || pending < Number(this.#badge.dataset.pending)) this.#waitingSinceMs = null;
    this.#confirmed = confirmed;
    const isWaiting = connection === "open" && pending > 0;
    this.#waitingSinceMs = isWaiting ? (this.#waitingSinceMs ?? Date.now()) : null;
    const patienceMs = all.some(isUnanswered) ? SILENT_STALL_MS : areNew ? NEW_PAGE_STALL_MS : STALL_MS;
    const unstoredMs = this.#timeUnstored([...all, ...files]);
    const isSendingStalled = this.#waitingSinceMs !== null && Date.now() - this.#waitingSinceMs > patienceMs;
    const isRestored = status?.halted?.code === "client/stream-changed";
    const state = saveState({
      all: [...all, ...files, queue],
      shown: [provider, tree],
      connection,
      isRemoved: membership.isRemoved || space.hasLeft,
      refusal: space.hasLeft ? lossOf(membership.deleterOf(space.id)) : membership.refusal,
      isReader: space.isReader,
      isMissing: this.#shown?.isMissing ?? false,
      hasStranded,
      halted: isRestored ? RESTORED : (status?.halted?.meaning ?? null),
      isStalled: isSendingStalled || (unstoredMs > STALL_MS && (connection !== "open" || all.some(isUnanswered))),
      isWriteOverdue: unstoredMs > WRITE_MS,
    });
    const { tone, label, detail } = this.#isCaught ? CAUGHT : state;
    for (const { verifiedRecords } of status?.subscriptions ?? [])
      this.#verified = Math.max(this.#verified, Number(verifiedRecords));
    Object.assign(this.#badge.dataset, { tone, pending, verified: this.#verified, assurance: provider.assurance });
    say(byTestId("badge-text"), label);
    const hasOwnNote = state === STRANDED || isRestored || late.includes(provider.doc);
    const needsNote = state.tone === "bad" && !hasOwnNote;
    showNote("sync", ...(needsNote ? [state.detail, " ", this.#remedy(workspace)] : []));
    if (this.#isMarking) this.#markTimer ??= setTimeout(() => this.#mark(), MARK_MS);
    if (this.#sheet.hidden) return;
    const uploads = files.reduce((sum, { pendingDurable }) => sum + pendingDurable, 0);
    const uploaded = hasLostEdits ? "uploaded, except any in a lost space" : "all uploaded";
    byTestId("assurance-facts").replaceChildren(
      element("p", {}, detail),
      facts([
        ["Your edits", pending === 0 && !hasStranded ? "all saved" : "not all sent yet"],
        ["Your files", uploads === 0 ? uploaded : `${uploads} not uploaded yet`],
        ["Others’ edits", provider.assurance === "lane-set" && !this.#isCaught ? "verified" : "not all verified"],
        ["Connection", connection],
        ["Last proof", digest(provider.evidence)],
      ]),
    );
  }

  /** The longest time for which one of these has had unstored edits. */
  #timeUnstored(stores: { stored: boolean }[]): number {
    const now = Date.now();
    const unstored = stores.filter(({ stored }) => !stored);
    this.#unstoredSinceMs = new Map(unstored.map((it) => [it, this.#unstoredSinceMs.get(it) ?? now]));
    return now - Math.min(now, ...this.#unstoredSinceMs.values());
  }

  #remedy({ library, membership, space }: Workspace): HTMLElement | null {
    const files = this.#files.find(({ saveError }) => saveError);
    const refused = () => this.#providers.filter(({ saveError }) => saveError);
    const incomplete = () =>
      library.providers.filter(({ historyError }) => historyError?.code === "client/history-missing");
    if (membership.isRemoved) {
      const signIn = async (): Promise<void> => openSignIn(membership);
      return membership.info.kind === "team"
        ? action("Sign in again", { class: "plain", "data-testid": "sign-in-again" }, signIn)
        : null;
    }
    if (space.hasLeft) return null;
    const unlisted = this.#workspaces.flatMap((it) => it.otherTabs.unlisted).filter(({ saveError }) => saveError);
    if (unlisted.length > 0 && refused().length === 0) return discardAction(unlisted);
    if (files && refused().length === 0) {
      const retry = action("Try again", { class: "plain" }, async () => files.retry());
      const show = action("Show the files", { class: "plain", "data-testid": "show-uploads" }, async () =>
        openUploads(files),
      );
      return element("span", { class: "buttons" }, retry, show);
    }
    if (refused().length > 0) {
      return action("Try again", { class: "plain" }, async () => {
        for (const provider of refused()) provider.connect();
      });
    }
    if (incomplete().length === 0) return null;
    return action("Continue with the pages as they are", { class: "plain", "data-testid": "accept-gap" }, async () => {
      for (const provider of incomplete()) provider.acceptGap();
    });
  }

  #toggle(isOpen: boolean): void {
    if (!isOpen && this.#sheet.contains(document.activeElement)) this.#badge.focus();
    this.#sheet.hidden = !isOpen;
    this.#badge.setAttribute("aria-expanded", String(isOpen));
    this.#update();
  }

  #toggleMarks(): void {
    this.#isMarking = !this.#isMarking;
    byTestId("article").classList.toggle("confirming", this.#isMarking);
    byTestId("confirm").setAttribute("aria-pressed", String(this.#isMarking));
    byTestId("confirmed").hidden = !this.#isMarking;
    if (!this.#isMarking && this.#shown) unmark(this.#shown.editor.view);
    this.#mark();
  }

  #mark(): void {
    this.#markTimer = undefined;
    if (!this.#isMarking || !this.#shown) return;
    const { doc, durableDoc } = this.#shown.provider;
    const { confirmed, all } = mark(this.#shown.editor.view, doc, durableDoc);
    const some = `${confirmed} of ${all} paragraphs are confirmed. The others have a dashed line.`;
    say(byTestId("confirmed"), confirmed === all ? "Every paragraph is confirmed." : some);
  }
}

/** The wiki cannot show a document that its tree does not list. */
function discardAction(unlisted: RemudaProvider[]): HTMLElement {
  const discard = async (): Promise<void> => {
    for (const provider of unlisted) await provider.discardEdits();
  };
  const consequence = "They belong to no page of this wiki, and no other device has them.";
  return action("Discard these edits", { class: "plain" }, async () =>
    confirmAction("Discard the refused edits?", consequence, "Discard", discard),
  );
}

function lossOf(deleter: string | null): string {
  return deleter ? `${deleter} has deleted this space.` : "You are no longer a member of this space.";
}
