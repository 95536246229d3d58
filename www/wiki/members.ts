/** The dialogs for joining, inviting and removing members. */
import { element } from "../shared/dom.js";
import { openDevices } from "./devices.js";
import { action, confirmAction, copyField, follow, openDialog, redraw, submitForm } from "./dialog.js";
import type { Membership } from "./membership.js";
import { messageOf } from "./note.js";
import { DAY, face, roleSelect } from "./people.js";
import { linkTo } from "./route.js";
import type { Member, Role } from "./service.js";
import { lockOutWarning, unsentWarning } from "./sign-in.js";

const nameInput = (value: string): HTMLInputElement =>
  element("input", { value, maxlength: "60", "data-testid": "my-name", autocomplete: "name" });

function nameIn({ value }: HTMLInputElement): string {
  if (!value.trim()) throw new Error("Enter your name.");
  return value.trim();
}

/** Resolves to the newcomer's name, or to null if the dialog is closed. */
function askToJoin(title: string, label: string, ...warnings: HTMLElement[]): Promise<string | null> {
  return new Promise((resolve) => {
    const name = nameInput("");
    const join = (): void => {
      resolve(nameIn(name));
      dialog.close();
    };
    const form = submitForm(label, join, element("label", {}, "Your name", name));
    const dialog = openDialog("join", `Join ${title}`, ...warnings, form);
    dialog.addEventListener("close", () => resolve(null));
    name.focus();
  });
}

export async function askName(title: string): Promise<string> {
  const name = await askToJoin(title, "Join");
  if (name === null) throw new Error("You have not joined yet. Your invite was not used.");
  return name;
}

/** An invite makes a new person, so the browser's member must sign out first. */
export async function askToReplace(current: Membership): Promise<string | null> {
  const { name } = current.me;
  const losses = ((await unsentWarning(current)) + lockOutWarning(current)).trim();
  const consequence = `An invite makes a new member. Joining signs ${name} out, and deletes their copy of the wiki from this browser.`;
  const stay = element("button", { type: "button", class: "plain", "data-testid": "stay" }, `Continue as ${name}`);
  stay.addEventListener("click", () => stay.closest("dialog")?.close());
  return askToJoin(
    current.info.title,
    "Sign out and join",
    element("p", {}, element("strong", {}, `This browser belongs to ${name}. `), consequence),
    element("p", { hidden: losses ? undefined : "" }, `If you are ${name}: ${losses}`),
    element("p", {}, stay),
  );
}

export async function openMembers(membership: Membership): Promise<void> {
  const current = element(
    "ul",
    { class: "people", "data-testid": "member-list" },
    element("li", { class: "fine" }, "Loading…"),
  );
  const removed = element("ul", { class: "people" });
  const former = element("div", { hidden: "" }, element("h3", {}, "Removed"), removed);
  const failure = element("p", { class: "fine", role: "status", hidden: "" });
  const name = nameInput(membership.me.name);
  const draw = (): void => {
    const rows = (isCurrent: boolean): HTMLElement[] =>
      membership.directory.members
        .filter((member) => (member.removedAtMs === null) === isCurrent)
        .map((member) => row(membership, member));
    redraw(current, ...rows(true));
    redraw(removed, ...rows(false));
    former.hidden = removed.childElementCount === 0;
  };
  const rename = action("Save", { class: "plain", "data-testid": "rename-me" }, () => membership.rename(nameIn(name)));
  const dialog = openDialog(
    "members",
    "Members",
    element(
      "p",
      {},
      membership.info.kind === "demo"
        ? "Every member can read and edit every page."
        : "Every member can read the pages outside private spaces. Readers cannot edit or comment. Owners manage the members.",
    ),
    current,
    failure,
    former,
    element("div", { class: "rename" }, element("label", {}, "Your name", name), rename),
    ...(membership.me.isOwner ? invites(membership) : []),
  );
  follow(dialog, membership, draw);
  // The stored list leads to the member's devices, and so to the sign-out, while the server does not answer.
  if (membership.directory.members.length > 0) draw();
  await membership.directory.load().catch((error: unknown) => {
    failure.textContent = `This list may be out of date. ${messageOf(error)}`;
    failure.hidden = false;
  });
  draw();
}

function invites({ service }: Membership): HTMLElement[] {
  const result = element("div", { role: "status" });
  const role = roleSelect(["editor", "reader"], "editor", "invite-role");
  const create = action("Create invite link", { "data-testid": "invite" }, async () => {
    const code = await service.invite(role.value as Role);
    result.replaceChildren(copyField("Invite link", "invite-link", linkTo(`#invite=${code}`)));
  });
  const cancel = action("Cancel unused links", { class: "plain", "data-testid": "cancel-invites" }, async () => {
    await service.cancelInvites();
    result.replaceChildren("Unused invite and device links no longer work.");
  });
  return [
    element("h3", {}, "Invite someone"),
    element("p", {}, "A link admits one person and expires after seven days."),
    element("div", { class: "fields" }, element("label", {}, "Role", role)),
    element("p", { class: "buttons" }, create, cancel),
    result,
  ];
}

function removalWarning({ info }: Membership, { account }: Member, name: string): string {
  const mayReturn = info.signIn?.admitsNew && !account;
  return [
    `${name} loses access on every device, also to private spaces, and their guest links end. They keep the pages that are there, but cannot edit them or read later changes.`,
    mayReturn &&
      `They have linked no account, so also disable theirs at ${info.signIn?.host}. It could join as a new member.`,
  ]
    .filter(Boolean)
    .join(" ");
}

function row(membership: Membership, member: Member): HTMLLIElement {
  const { holderKey, addedAtMs, removedAtMs, role, devices } = member;
  const [name, isMe] = [membership.directory.nameOf(member), holderKey === membership.me.holderKey];
  const period = removedAtMs === null ? `since ${DAY.format(addedAtMs)}` : `until ${DAY.format(removedAtMs)}`;
  const remove = async (): Promise<void> =>
    confirmAction(`Remove ${name}?`, removalWarning(membership, member, name), "Remove", () =>
      membership.change((service) => service.remove(holderKey)),
    );
  const change =
    removedAtMs === null
      ? action("Remove", { class: "plain", "aria-label": `Remove ${name}`, "data-testid": "remove-member" }, remove)
      : action("Let back in", { class: "plain", "aria-label": `Let ${name} back in` }, () =>
          membership.change((service) => service.readmit(member)),
        );
  const [label, purpose] = isMe ? ["Your devices", "Your devices"] : ["Manage", `Manage ${name}`];
  const attributes = { class: "plain", "aria-label": purpose, "data-testid": isMe ? "my-devices" : "manage-member" };
  const manage = action(label, attributes, async () => openDevices(membership, member));
  const details = [isMe && "you", role !== "editor" && role, period].filter(Boolean).join(", ");
  return element(
    "li",
    { "data-testid": "member", "data-holder": holderKey },
    face(name, holderKey),
    element("div", {}, element("strong", {}, name), element("small", {}, details)),
    devices !== undefined && removedAtMs === null && manage,
    !isMe && membership.mayManageMembers && change,
  );
}
