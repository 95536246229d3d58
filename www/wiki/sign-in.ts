/** Getting back into a team wiki: by an account at its identity provider, a recovery code or a device link. */
import { element } from "../shared/dom.js";
import { action, confirmAction, openDialog, submitForm } from "./dialog.js";
import { applicant, Membership } from "./membership.js";
import type { Parameters } from "./route.js";
import type { SignInInfo, SignInMode } from "./service.js";
import { leave } from "./signed-out.js";

const PENDING = "remuda-wiki-sign-in";
/** Set from a silent sign-in until the server next accepts this tab, so that a failing one is not repeated. */
const SILENT_TRIED = "remuda-wiki-silent-sign-in";

interface Pending {
  state: string;
  hash: string;
  mode?: SignInMode;
}

/** Resolves to a function that leaves the page for the identity provider. */
async function prepareSignIn(parameters: Parameters, mode: SignInMode): Promise<() => void> {
  const { service, keys } = await applicant(parameters);
  const { url, state } = await service.beginSignIn(keys, mode);
  return () => {
    const pending: Pending = { state, mode, hash: location.hash.startsWith("#/") ? location.hash : "" };
    sessionStorage.setItem(PENDING, JSON.stringify(pending));
    location.assign(url);
  };
}

/** Leaves the page for the identity provider. */
export async function beginSignIn(parameters: Parameters, mode: SignInMode = "offline"): Promise<void> {
  (await prepareSignIn(parameters, mode))();
}

/**
 * Without a valid refresh token, the server cannot confirm an account. The browser then passes through the identity
 * provider, which answers at once if the member is signed in there. `leaveWhenIdle` must store all edits first.
 */
export function confirmSilently(membership: Membership, leaveWhenIdle: (leave: () => void) => Promise<void>): void {
  const confirm = async (): Promise<void> => {
    if (!membership.info.signIn || sessionStorage.getItem(SILENT_TRIED)) return;
    sessionStorage.setItem(SILENT_TRIED, "true");
    try {
      await leaveWhenIdle(await prepareSignIn(membership.parameters, "silent"));
    } catch (error) {
      // The page's note offers the usual sign-in.
      console.warn("The account was not confirmed silently.", error);
    }
  };
  membership.addEventListener("unauthorized", () => void confirm());
  membership.addEventListener("accepted", () => sessionStorage.removeItem(SILENT_TRIED));
}

/** Returns the identity provider's answer once, and restores the address from before the sign-in. */
export async function takeSignInAnswer(parameters: Parameters): Promise<string | null> {
  const { search, pathname } = location;
  const query = new URLSearchParams(search);
  if (!query.has("state") || !(query.has("code") || query.has("error"))) return null;
  const pending: Pending | null = JSON.parse(sessionStorage.getItem(PENDING) ?? "null");
  sessionStorage.removeItem(PENDING);
  history.replaceState(null, "", pathname + (pending?.hash ?? ""));
  if (pending?.state !== query.get("state")) return null;
  // The wiki then opens with its note that asks for a sign-in.
  if (pending.mode === "silent" && query.has("error")) return null;
  if (pending.mode !== "offline" || query.get("error") !== "invalid_scope") return search;
  // The issuer allows this client no refresh token. The page is leaving, so nothing follows.
  await beginSignIn(parameters, "online");
  return new Promise<never>(() => undefined);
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
