/** The dialogs for joining, inviting and removing members. */
import { element } from "../shared/dom.js";
import { action, confirmAction, copyField, openDialog, submitForm } from "./dialog.js";
import type { Membership } from "./membership.js";
import { messageOf } from "./note.js";
import { face } from "./people.js";
import { linkTo } from "./route.js";
import type { Member } from "./service.js";

const DAY = new Intl.DateTimeFormat(undefined, { dateStyle: "medium" });

const nameInput = (value: string): HTMLInputElement =>
  element("input", { value, maxlength: "60", "data-testid": "my-name", autocomplete: "name" });

function nameIn({ value }: HTMLInputElement): string {
  if (!value.trim()) throw new Error("Enter your name.");
  return value.trim();
}

export function askName(title: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const name = nameInput("");
    const join = (): void => {
      resolve(nameIn(name));
      dialog.close();
    };
    const dialog = openDialog(
      "join",
      `Join ${title}`,
      submitForm("Join", join, element("label", {}, "Your name", name)),
    );
    dialog.addEventListener("close", () => reject(new Error("You have not joined yet. Your invite was not used.")));
    name.focus();
  });
}

export async function openMembers(membership: Membership): Promise<void> {
  const current = element(
    "ul",
    { class: "people", "data-testid": "member-list" },
    element("li", { class: "fine" }, "Loading…"),
  );
  const former = element("div");
  const name = nameInput(membership.me.name);
  const draw = async (): Promise<void> => {
    try {
      const members = await membership.service.members();
      const rows = (isCurrent: boolean): HTMLElement[] =>
        members
          .filter((member) => (member.removedAtMs === null) === isCurrent)
          .map((member) => row(membership, member));
      current.replaceChildren(...rows(true));
      former.replaceChildren(element("h3", {}, "Removed"), element("ul", { class: "people" }, ...rows(false)));
      former.hidden = members.length === current.childElementCount;
    } catch (error) {
      current.replaceChildren(element("li", { class: "fine" }, messageOf(error)));
    }
  };
  const rename = action("Save", { class: "plain", "data-testid": "rename-me" }, () => membership.rename(nameIn(name)));
  const dialog = openDialog(
    "members",
    "Members",
    element("p", {}, "Every member can read and edit every page."),
    current,
    former,
    element("div", { class: "rename" }, element("label", {}, "Your name", name), rename),
    ...(membership.me.isOwner ? invites(membership) : []),
  );
  membership.addEventListener("change", draw);
  dialog.addEventListener("close", () => membership.removeEventListener("change", draw));
  await draw();
}

function invites({ service }: Membership): HTMLElement[] {
  const result = element("div", { role: "status" });
  const create = action("Create invite link", { "data-testid": "invite" }, async () => {
    result.replaceChildren(copyField("Invite link", "invite-link", linkTo(`#invite=${await service.invite()}`)));
  });
  const cancel = action("Cancel unused links", { class: "plain", "data-testid": "cancel-invites" }, async () => {
    await service.cancelInvites();
    result.replaceChildren("Unused invite links no longer work.");
  });
  return [
    element("h3", {}, "Invite someone"),
    element("p", {}, "A link admits one browser and expires after seven days."),
    element("p", { class: "buttons" }, create, cancel),
    result,
  ];
}

function row(membership: Membership, member: Member): HTMLLIElement {
  const { name, holderKey, addedAtMs, removedAtMs, isOwner } = member;
  const isMe = holderKey === membership.me.holderKey;
  const period = removedAtMs === null ? `since ${DAY.format(addedAtMs)}` : `until ${DAY.format(removedAtMs)}`;
  const remove = async (): Promise<void> =>
    confirmAction(
      `Remove ${name}?`,
      `${name} keeps the pages already on their device, but cannot edit them or read later changes.`,
      "Remove",
      () => membership.setAdmitted(member, false),
    );
  const change =
    removedAtMs === null
      ? action("Remove", { class: "plain", "aria-label": `Remove ${name}`, "data-testid": "remove-member" }, remove)
      : action("Let back in", { class: "plain", "aria-label": `Let ${name} back in` }, () =>
          membership.setAdmitted(member, true),
        );
  const details = [isMe && "you", isOwner && "owner", period].filter(Boolean).join(", ");
  return element(
    "li",
    { "data-testid": "member", "data-holder": holderKey },
    face(name, holderKey),
    element("div", {}, element("strong", {}, name), element("small", {}, details)),
    !isMe && membership.mayManageMembers && change,
  );
}
