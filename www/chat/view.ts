/** Draws groups, members and messages. */
import type { GroupInfo, Member, MlsMessage, MlsUnsentEntry } from "remuda/streaming/mls";
import { byTestId, digest, element, say } from "../shared/dom.js";

const PAGE_SIZE = 200;
const TIME = new Intl.DateTimeFormat(undefined, { dateStyle: "short", timeStyle: "short" });

const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const names = (members: Member[]): string => members.map(({ identity }) => decode(identity)).join(", ");

type Change = Extract<MlsMessage, { kind: "membership-change" }>;

export type UnsentMessage = Extract<MlsUnsentEntry, { kind: "message" }>;

/** Each action reports its own failure, and resolves when it has ended. */
interface Actions {
  remove(group: string, installation: string): Promise<void>;
  discard(group: string, message: UnsentMessage): Promise<void>;
}

export class ChatView {
  readonly #me: string;
  readonly #actions: Actions;
  #shown: MlsMessage[] = [];
  #first = 0;
  #drawnGroups = "";
  #drawnUnsent = "";

  constructor(me: Member, actions: Actions) {
    this.#me = me.installation;
    this.#actions = actions;
    say(byTestId("me"), names([me]));
    byTestId<HTMLInputElement>("address").value = me.installation;
    byTestId("chat").hidden = false;
    byTestId("earlier").addEventListener("click", () => {
      const end = this.#first;
      this.#first = Math.max(0, end - PAGE_SIZE);
      byTestId("messages").prepend(...this.#shown.slice(this.#first, end).map((message) => this.#line(message)));
      byTestId("earlier").hidden = this.#first === 0;
    });
  }

  /** `selected` is the group to show, or the reason why there is none. */
  groups(groups: GroupInfo[], selected: GroupInfo | string): void {
    const shown = typeof selected === "string" ? undefined : selected;
    const title = typeof selected === "string" ? selected : this.#title(selected);
    // Redrawing unchanged controls would take the focus from them.
    const version = [shown?.group, title, ...groups.map(({ epoch, state }) => [epoch, state])].join();
    if (version === this.#drawnGroups) return;
    this.#drawnGroups = version;
    const link = (info: GroupInfo): HTMLElement =>
      element("a", { href: `#${info.group}`, "aria-current": info === shown ? "true" : undefined }, this.#title(info));
    replaceKeepingFocus(byTestId("groups"), groups.map(link));
    say(byTestId("title"), title);
    replaceKeepingFocus(byTestId("members"), shown?.members.map((member) => this.#member(shown.group, member)) ?? []);
    byTestId("removed").hidden = !shown || shown.isMember;
    byTestId("out-of-step").hidden = shown?.state !== "out-of-step";
    for (const id of ["compose", "membership"]) byTestId(id).hidden = !shown?.isMember;
  }

  /** `messages` only grows, so only its new entries are drawn. */
  conversation(messages: MlsMessage[]): void {
    const [log, list] = [byTestId("log"), byTestId("messages")];
    const isOtherGroup = messages !== this.#shown;
    const follows = isOtherGroup || isAtEnd(log);
    if (isOtherGroup) {
      this.#drawnUnsent = "";
      byTestId("queued").replaceChildren();
    }
    if (isOtherGroup || (follows && messages.length - this.#first > 2 * PAGE_SIZE)) {
      this.#shown = messages;
      this.#first = Math.max(0, messages.length - PAGE_SIZE);
      list.replaceChildren();
    }
    list.append(...messages.slice(this.#first + list.childElementCount).map((message) => this.#line(message)));
    byTestId("earlier").hidden = this.#first === 0;
    if (follows) log.scrollTop = log.scrollHeight;
  }

  unsent(group: GroupInfo, messages: UnsentMessage[]): void {
    const version = [group.isMember, ...messages.map(({ number, state }) => [number, state])].join();
    if (version === this.#drawnUnsent) return;
    this.#drawnUnsent = version;
    const log = byTestId("log");
    const follows = isAtEnd(log);
    const lines = messages.map((message) => this.#unsentLine(group, message));
    replaceKeepingFocus(byTestId("queued"), lines);
    if (follows) log.scrollTop = log.scrollHeight;
  }

  #unsentLine({ group, isMember }: GroupInfo, message: UnsentMessage): HTMLElement {
    const { state, failure, content } = message;
    if (isMember && !failure) return bubble("waiting", "Waiting to send", content);
    if (state === "sending") return bubble("failed", "Not confirmed: you are no longer in this group.", content);
    const cause = failure?.meaning ?? "you are no longer in this group. Discard it, or a new invitation sends it.";
    const line = bubble("failed", `Not sent: ${cause}`, content);
    const button = element("button", { type: "button", class: "plain" }, "Discard");
    button.addEventListener("click", () => this.#actions.discard(group, message));
    line.append(button);
    return line;
  }

  #title({ members, isMember, state }: GroupInfo): string {
    const others = names(members.filter(({ installation }) => installation !== this.#me));
    return `${others || "Only you"}${isMember ? "" : state === "left" ? " (you left)" : " (you were removed)"}`;
  }

  #member(group: string, member: Member): HTMLElement {
    const name = names([member]);
    const button = element("button", { type: "button", class: "plain", "aria-label": `Remove ${name}` }, "Remove");
    button.addEventListener("click", async () => {
      // A disabled button would lose the focus.
      if (button.ariaDisabled === "true") return;
      Object.assign(button, { ariaDisabled: "true", textContent: "Removing…" });
      await this.#actions.remove(group, member.installation);
      Object.assign(button, { ariaDisabled: "false", textContent: "Remove" });
    });
    const label = element("div", {}, name, element("p", { class: "fine mono" }, digest(member.installation)));
    return element("li", { class: "row" }, label, member.installation !== this.#me && button);
  }

  #line(message: MlsMessage): HTMLElement {
    const { sender } = message;
    if (message.kind === "application") {
      const time = message.sentAtMs === null ? "" : `, ${TIME.format(message.sentAtMs)}`;
      return bubble(sender.installation === this.#me ? "own" : "", names([sender]) + time, message.content);
    }
    // The list has one child for each message.
    if (this.#repeatsInvitation(message)) return element("li", { hidden: "" });
    return element("li", { class: "fine" }, `${names([sender])} ${changeWords(message)}`);
  }

  /** A member who is invited again gets the commit, and then a welcome that adds them. */
  #repeatsInvitation(change: Change): boolean {
    const hasMe = (members: Member[]): boolean => members.some(({ installation }) => installation === this.#me);
    if (!hasMe(change.added) || change.removed.length > 0) return false;
    const before = this.#shown.slice(0, this.#shown.indexOf(change));
    const changes = before.filter((message) => message.kind === "membership-change");
    const last = changes.filter(({ added, removed }) => hasMe(added) || hasMe(removed)).at(-1);
    return last !== undefined && hasMe(last.added) && hasMe(last.removed);
  }
}

function changeWords({ sender, added, removed }: Change): string {
  const isIn = (members: Member[], { installation }: Member): boolean =>
    members.some((member) => member.installation === installation);
  if (added.length === 0 && isIn(removed, sender)) return "left";
  if (removed.length === 0 && isIn(added, sender)) return "created the group";
  // One commit removes and adds a member who is invited again.
  const renewed = added.filter((member) => isIn(removed, member));
  const joined = added.filter((member) => !isIn(renewed, member));
  const gone = removed.filter((member) => !isIn(renewed, member));
  const changes = [
    joined.length > 0 && `added ${names(joined)}`,
    renewed.length > 0 && `invited ${names(renewed)} again`,
    gone.length > 0 && `removed ${names(gone)}`,
  ];
  return changes.filter(Boolean).join(" and ");
}

const isAtEnd = (log: HTMLElement): boolean => log.scrollHeight - log.scrollTop - log.clientHeight < 80;

/** The focus stays on the same link. A button's place may now be another member's, so its focus goes to the log. */
function replaceKeepingFocus(list: HTMLElement, children: HTMLElement[]): void {
  const focused = list.contains(document.activeElement) ? document.activeElement : null;
  list.replaceChildren(...children);
  if (!focused) return;
  const href = focused.getAttribute("href");
  const sameLink = href && children.find((child) => child.getAttribute("href") === href);
  (sameLink || byTestId("log")).focus();
}

function bubble(style: string, label: string, content: Uint8Array): HTMLElement {
  return element("li", { class: style }, element("small", {}, label), element("p", { dir: "auto" }, decode(content)));
}
