/** Draws groups, members and messages. */
import type { GroupInfo, Member, MlsMessage } from "remuda/streaming/mls";
import { byTestId, digest, element, say } from "../shared/dom.js";

const PAGE_SIZE = 200;
const TIME = new Intl.DateTimeFormat(undefined, { dateStyle: "short", timeStyle: "short" });

const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const names = (members: Member[]): string => members.map(({ identity }) => decode(identity)).join(", ");

export class ChatView {
  readonly #me: string;
  readonly #remove: (group: string, installation: string) => void;
  #shown: MlsMessage[] = [];
  #first = 0;
  #drawnGroups = "";

  constructor(me: Member, remove: (group: string, installation: string) => void) {
    this.#me = me.installation;
    this.#remove = remove;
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

  groups(groups: GroupInfo[], selected: GroupInfo): void {
    // Redrawing unchanged controls would take the focus from them.
    const version = [selected.group, ...groups.map(({ epoch, state }) => [epoch, state])].join();
    if (version === this.#drawnGroups) return;
    this.#drawnGroups = version;
    const link = (info: GroupInfo): HTMLElement =>
      element(
        "a",
        { href: `#${info.group}`, "aria-current": info === selected ? "true" : undefined },
        this.#title(info),
      );
    byTestId("groups").replaceChildren(...groups.map(link));
    say(byTestId("title"), this.#title(selected));
    byTestId("members").replaceChildren(...selected.members.map((member) => this.#member(selected.group, member)));
    byTestId("removed").hidden = selected.isMember;
    byTestId("out-of-step").hidden = selected.state !== "out-of-step";
    for (const id of ["compose", "membership"]) byTestId(id).hidden = !selected.isMember;
  }

  /** `messages` only grows, so only its new entries are drawn. */
  conversation(messages: MlsMessage[], queued: { content: Uint8Array }[]): void {
    const [log, list] = [byTestId("log"), byTestId("messages")];
    const isOtherGroup = messages !== this.#shown;
    const follows = isOtherGroup || log.scrollHeight - log.scrollTop - log.clientHeight < 80;
    if (isOtherGroup || (follows && messages.length - this.#first > 2 * PAGE_SIZE)) {
      this.#shown = messages;
      this.#first = Math.max(0, messages.length - PAGE_SIZE);
      list.replaceChildren();
    }
    list.append(...messages.slice(this.#first + list.childElementCount).map((message) => this.#line(message)));
    byTestId("earlier").hidden = this.#first === 0;
    byTestId("queued").replaceChildren(...queued.map(({ content }) => bubble("waiting", "Waiting to send", content)));
    if (follows) log.scrollTop = log.scrollHeight;
  }

  #title({ members, isMember, state }: GroupInfo): string {
    const others = names(members.filter(({ installation }) => installation !== this.#me));
    return `${others || "Only you"}${isMember ? "" : state === "left" ? " (you left)" : " (you were removed)"}`;
  }

  #member(group: string, member: Member): HTMLElement {
    const name = names([member]);
    const button = element("button", { type: "button", class: "plain", "aria-label": `Remove ${name}` }, "Remove");
    button.addEventListener("click", () => {
      button.disabled = true;
      button.textContent = "Removing…";
      this.#remove(group, member.installation);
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
    const { added, removed } = message;
    const changes = [added.length && `added ${names(added)}`, removed.length && `removed ${names(removed)}`];
    if (added.length === 0 && removed[0]?.installation === sender.installation)
      return element("li", { class: "fine" }, `${names([sender])} left`);
    const isCreation = removed.length === 0 && added[0]?.installation === sender.installation;
    return element(
      "li",
      { class: "fine" },
      `${names([sender])} ${isCreation ? "created the group" : changes.filter(Boolean).join(" and ")}`,
    );
  }
}

function bubble(style: string, label: string, content: Uint8Array): HTMLElement {
  return element("li", { class: style }, element("small", {}, label), element("p", { dir: "auto" }, decode(content)));
}
