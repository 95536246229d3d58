/** The dialog for one person: their devices, their ways to sign in and, for an owner, their role. */
import { persistStorage } from "remuda";
import { type Child, element } from "../shared/dom.js";
import { action, confirmAction, copyField, follow, openDialog, redraw } from "./dialog.js";
import type { Membership } from "./membership.js";
import { DAY, roleSelect } from "./people.js";
import { linkTo } from "./route.js";
import type { Device, Member, Origin, Role } from "./service.js";
import { beginSignIn, signOutButton } from "./sign-in.js";

const ORIGINS: Record<Origin, string> = {
  invite: "an invite",
  link: "a device link",
  owner: "an owner’s link",
  recovery: "the recovery code",
  account: "signing in",
};

export function openDevices(membership: Membership, { holderKey: id, ...first }: Member): void {
  const { directory } = membership;
  const isMe = id === membership.me.holderKey;
  const current = (): Member =>
    directory.members.find(({ holderKey }) => holderKey === id) ?? { holderKey: id, ...first };
  const [name, list, account] = [directory.nameOf(current()), element("ul", { class: "people" }), element("div")];
  const draw = (): void => {
    redraw(list, ...(current().devices ?? []).map((device) => deviceRow(membership, device)));
    redraw(account, ...accountSection(membership, current(), isMe));
  };
  const link = element("div", { role: "status" });
  const createLink = action(
    isMe ? "Link a device" : "Create a sign-in link",
    { "data-testid": "link-device" },
    async () => {
      const address = linkTo(`#device=${await membership.service.deviceLink(id)}`);
      const advice = isMe
        ? "Open it on your other device within an hour."
        : `Send it only to ${name}. It expires after seven days.`;
      link.replaceChildren(
        copyField("Device link", "device-link", address),
        element("p", { class: "fine" }, `It signs one browser in as ${name}. ${advice}`),
      );
    },
  );
  const dialog = openDialog(
    "devices",
    isMe ? "Your devices" : name,
    ...(isMe ? [] : [roleSection(membership, current()), element("h3", {}, "Devices")]),
    list,
    element("p", { class: "buttons" }, createLink),
    link,
    account,
    ...(isMe && !current().account ? recoverySection(membership) : []),
    isMe && storageLine(),
  );
  draw();
  follow(dialog, membership, draw);
}

function deviceRow(membership: Membership, { id, label, origin, addedAtMs, seenAtMs }: Device): HTMLElement {
  const isThis = id === membership.device;
  const revoke = async (): Promise<void> =>
    confirmAction(
      `Revoke ${label}?`,
      "It keeps the pages that it has, but cannot edit them or read later changes. Links and a recovery code that it made stop working.",
      "Revoke",
      () => membership.change((service) => service.revokeDevice(id)),
    );
  const details = `${isThis ? "This device" : `Last used ${DAY.format(seenAtMs)}`}. Added ${DAY.format(addedAtMs)} by ${ORIGINS[origin]}.`;
  return element(
    "li",
    { "data-testid": "device", "data-id": id },
    element("div", {}, element("strong", {}, label), element("small", {}, details)),
    isThis
      ? signOutButton(membership)
      : action("Revoke", { class: "plain", "aria-label": `Revoke ${label}`, "data-testid": "revoke-device" }, revoke),
  );
}

function roleSection(membership: Membership, { holderKey, role = "editor" }: Member): HTMLElement {
  const [select, result] = [
    roleSelect(["owner", "editor", "reader"], role, "role"),
    element("p", { class: "fine", role: "status" }),
  ];
  const change = action("Change role", { class: "plain", "data-testid": "change-role" }, async () => {
    result.textContent = "";
    await membership.change((service) => service.setRole(holderKey, select.value as Role));
    result.textContent = "The role now applies to all of their devices.";
  });
  return element("div", {}, element("div", { class: "rename" }, element("label", {}, "Role", select), change), result);
}

function accountSection(membership: Membership, { holderKey, account }: Member, isMe: boolean): Child[] {
  const { signIn } = membership.info;
  if (!signIn || (!account && !isMe)) return [];
  const unlink = async (): Promise<void> =>
    confirmAction(
      "Unlink this account?",
      `${account} will no longer sign in as this member. Their devices keep their access.`,
      "Unlink",
      () => membership.change((service) => service.unlinkAccount(holderKey)),
    );
  const button = account
    ? membership.me.isOwner === true && action("Unlink", { class: "plain" }, unlink)
    : action("Link your account", { class: "plain", "data-testid": "link-account" }, () =>
        beginSignIn(membership.parameters),
      );
  const text = account
    ? `Signs in as ${account} at ${signIn.host}.`
    : `With an account at ${signIn.host}, you can sign in on any device.`;
  return [element("h3", {}, "Account"), element("p", {}, text), button && element("p", { class: "buttons" }, button)];
}

function recoverySection(membership: Membership): HTMLElement[] {
  const [about, result] = [element("p"), element("div", { role: "status" })];
  const describe = (): void => {
    const state = membership.me.hasRecoveryCode ? "You have one. A new code replaces it." : "You have none yet.";
    about.textContent = `It signs you in after you lose your devices or clear this site’s data. ${state}`;
  };
  const create = action("Create a recovery code", { class: "plain", "data-testid": "new-recovery-code" }, async () => {
    const code = await membership.change((service) => service.newRecoveryCode());
    describe();
    const advice = "Store it like a password, outside this browser. It is not shown again.";
    result.replaceChildren(copyField("Recovery code", "recovery-code", code), element("p", { class: "fine" }, advice));
  });
  describe();
  return [element("h3", {}, "Recovery code"), about, element("p", { class: "buttons" }, create), result];
}

function storageLine(): HTMLElement {
  const line = element("p", { class: "fine", "data-testid": "persistence" });
  void persistStorage().then((answer) => {
    line.textContent =
      answer === "persisted"
        ? "This browser keeps the wiki’s data until you clear it."
        : "This browser may delete the wiki’s data when it needs space, or after a time without a visit.";
  });
  return line;
}
