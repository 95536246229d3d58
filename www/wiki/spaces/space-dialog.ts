/** The dialogs that create a private space and change its name and members. */
import { element } from "../../shared/dom.js";
import { FOR_GOOD } from "../deleting/dialogs.js";
import { action, confirmAction, openDialog, submitForm } from "../dialog.js";
import type { Membership } from "../membership.js";
import { face, roleSelect } from "../people.js";
import type { Member, Role, SpaceChange, SpaceInfo } from "../service.js";

const PRIVACY = "Only its members get this space’s key. The wiki’s server can read every space.";
const DELETION = "The space goes for all its members, with every page, comment, version, file and guest link.";

type Settings = Pick<SpaceInfo, "name" | "members" | "mayManage">;

/** Resolves to the new space's id, or to null if the member closes the dialog. */
export function askNewSpace(membership: Membership): Promise<string | null> {
  const settings: Settings = { name: "", members: { [membership.me.holderKey]: "owner" }, mayManage: true };
  return new Promise((resolve) => {
    const form = settingsForm(membership, settings, "Create the space", async (change) => {
      resolve(await membership.change((service) => service.createSpace(change)));
      dialog.close();
    });
    const dialog = openDialog("space", "New private space", element("p", {}, PRIVACY), form);
    dialog.addEventListener("close", () => resolve(null));
    form.querySelector("input")?.focus();
  });
}

export function openSpaceSettings(membership: Membership, space: SpaceInfo): void {
  const save = async (change: SpaceChange): Promise<void> => {
    await membership.change((service) => service.changeSpace(space.id, change));
    dialog.close();
  };
  const consequence =
    Object.keys(space.members).length > 1
      ? "You lose its pages, and your guest links to them end. Only its members can add you again."
      : "You are its last member, so nobody can open it again. Move or export its pages first.";
  const leave = action("Leave this space", { class: "plain", "data-testid": "leave-space" }, async () =>
    confirmAction(`Leave ${space.name}?`, consequence, "Leave", async () => {
      await save({ members: { [membership.me.holderKey]: null } });
      membership.lostSpaces.dismiss(space.id);
    }),
  );
  const remove = action("Delete this space", { class: "plain", "data-testid": "delete-space" }, async () =>
    confirmAction(`Delete ${space.name} for good?`, `${DELETION} ${FOR_GOOD}`, "Delete for good", async () => {
      await membership.change((service) => service.deleteSpace(space.id));
      membership.lostSpaces.dismiss(space.id);
      dialog.close();
    }),
  );
  const dialog = openDialog(
    "space",
    space.name,
    element("p", {}, `${PRIVACY} A person who leaves keeps what they had, and cannot read later changes.`),
    settingsForm(membership, space, "Save", save),
    element("p", { class: "buttons" }, leave, space.mayManage && remove),
  );
}

/** `save` gets only the changed fields, so that it cannot undo another owner's change. */
function settingsForm(
  membership: Membership,
  settings: Settings,
  label: string,
  save: (change: SpaceChange) => Promise<void>,
): HTMLElement {
  const members: SpaceChange["members"] = {};
  const list = element("ul", { class: "people", "data-testid": "space-members" });
  const drawn = new Set<string>();
  const addRows = (): void => {
    for (const member of membership.directory.members) {
      const { holderKey: id, removedAtMs } = member;
      if (drawn.has(id) || removedAtMs !== null || !(settings.mayManage || settings.members[id])) continue;
      drawn.add(id);
      list.append(memberRow(membership, member, settings, members));
    }
  };
  addRows();
  // Offline, the stored list stays, and saving reports the cause.
  void Promise.allSettled([membership.directory.load()]).then(addRows);
  if (!settings.mayManage) return list;

  const name = element("input", { value: settings.name, maxlength: "60", dir: "auto", "data-testid": "space-name" });
  const submit = (): Promise<void> => {
    if (!name.value.trim()) throw new Error("Give the space a name.");
    return save({ members, ...(name.value !== settings.name && { name: name.value }) });
  };
  return submitForm(label, submit, element("label", {}, "Name", name), list);
}

function memberRow(
  { directory, me }: Membership,
  member: Member,
  settings: Settings,
  changes: SpaceChange["members"],
): HTMLElement {
  const { holderKey: id } = member;
  const name = directory.nameOf(member);
  const isMe = id === me.holderKey;
  const role = roleSelect(
    member.role === "reader" ? ["reader"] : ["reader", "editor", "owner"],
    "reader",
    "space-role",
  );
  if (!isMe) role.prepend(new Option("No access", ""));
  role.value = settings.members[id] ?? "";
  role.disabled = !settings.mayManage || (isMe && role.value === "owner");
  role.setAttribute("aria-label", `Role of ${name}`);
  role.addEventListener("change", () => {
    changes[id] = (role.value as Role | "") || null;
  });
  const who = element("div", {}, element("strong", {}, name), isMe && element("small", {}, "you"));
  return element("li", {}, face(name, id), who, role);
}
