/** Getting back into a team wiki: by an account at its identity provider, a recovery code or a device link. */
import { element } from "../shared/dom.js";
import { action, confirmAction, openDialog, submitForm } from "./dialog.js";
import { applicant, Membership } from "./membership.js";
import type { Parameters } from "./route.js";
import type { SignInInfo } from "./service.js";
import { leave } from "./signed-out.js";

const PENDING = "remuda-wiki-sign-in";

/** Leaves the page for the identity provider. */
export async function beginSignIn(parameters: Parameters): Promise<void> {
  const { service, keys } = await applicant(parameters);
  const { url, state } = await service.beginSignIn(keys);
  sessionStorage.setItem(PENDING, JSON.stringify({ state, hash: location.hash.startsWith("#/") ? location.hash : "" }));
  location.assign(url);
}

/** Returns the identity provider's answer once, and restores the address from before the sign-in. */
export function takeSignInAnswer(): string | null {
  const { search, pathname } = location;
  const query = new URLSearchParams(search);
  if (!query.has("state") || !(query.has("code") || query.has("error"))) return null;
  const pending: { state: string; hash: string } | null = JSON.parse(sessionStorage.getItem(PENDING) ?? "null");
  sessionStorage.removeItem(PENDING);
  history.replaceState(null, "", pathname + (pending?.hash ?? ""));
  return pending?.state === query.get("state") ? search : null;
}

export function signInChoices(parameters: Parameters, signIn: SignInInfo | undefined): HTMLElement {
  const input = element("input", {
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: "false",
    "data-testid": "sign-in-code",
  });
  const useCode = async (): Promise<void> => {
    const [invite] = /#invite=\S+/.exec(input.value) ?? [];
    if (invite) return location.assign(invite);
    const code = input.value.replace(/^.*#device=|\s/gs, "");
    if (!code) throw new Error("Enter your recovery code, or paste a device link.");
    await Membership.open(parameters, { name: null, code });
    history.replaceState(
      null,
      "",
      location.hash.startsWith("#/") ? location.href : location.pathname + location.search,
    );
    location.reload();
  };
  return element(
    "div",
    { class: "fields sign-in" },
    signIn
      ? action(`Sign in with ${signIn.host}`, { "data-testid": "sign-in-account" }, () => beginSignIn(parameters))
      : null,
    submitForm("Sign in", useCode, element("label", {}, "Recovery code or device link", input)),
    element("p", { class: "fine" }, "To get a device link, open Members on another of your devices, or ask an owner."),
  );
}

/** Empty if the member can sign in again without help. */
export function lockOutWarning({ me, isRemoved }: Membership): string {
  const { account, hasRecoveryCode, devices = [] } = me;
  if (account || hasRecoveryCode || devices.length > 1 || isRemoved) return "";
  return " You have no other device and no recovery code, so you will need a new link to return.";
}

export function signOutButton(membership: Membership): HTMLElement {
  const consequence = `The wiki is deleted from this browser, with any unsent comments.${lockOutWarning(membership)}`;
  const signOut = async (): Promise<void> => {
    await membership.signOut();
    leave();
  };
  return action("Sign out", { class: "plain", "data-testid": "sign-out" }, async () => {
    const warning = await unsentWarning(membership);
    confirmAction(
      "Sign out on this device?",
      warning + consequence,
      warning ? "Delete and sign out" : "Sign out",
      signOut,
    );
  });
}

/** Empty if everything is saved. A failing storage must not prevent a sign-out, which is the way out of that error. */
export async function unsentWarning(membership: Membership): Promise<string> {
  try {
    const { hasEdits, files } = await membership.countUnsent();
    const lost = [hasEdits && "your unsaved edits", files > 0 && `${files} unsent ${files === 1 ? "file" : "files"}`];
    return hasEdits || files > 0 ? `You will lose ${lost.filter(Boolean).join(" and ")}. ` : "";
  } catch (error) {
    return `You may lose unsaved edits. They could not be counted (${error}). `;
  }
}

export function openSignIn(membership: Membership): void {
  openDialog(
    "sign-in",
    "Sign in again",
    element("p", {}, "Edits on this device are sent after you have signed in."),
    signInChoices(membership.parameters, membership.info.signIn),
    element("h3", {}, "Not your browser?"),
    element("p", {}, signOutButton(membership)),
  );
}
