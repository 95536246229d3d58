/** Private spaces, moves and guest links, by what people do with them. */
import type { Locator } from "@playwright/test";
import { expect } from "./test.js";
import type { Member } from "./wiki.js";

export const MOVE = { timeout: 120_000 };

export const section = (member: Member, space: string): Locator =>
  member.part("space").filter({ has: member.page.getByRole("heading", { name: space, exact: true }) });

/** Fills in the open dialog of a space. An empty role takes a person out. */
async function saveRoles(member: Member, roles: Record<string, string>): Promise<void> {
  for (const [name, role] of Object.entries(roles)) await member.page.getByLabel(`Role of ${name}`).selectOption(role);
  await member.part("space-name").press("Enter");
  await expect(member.part("space-dialog")).toHaveCount(0);
}

/** Returns the space's id. */
export async function createSpace(member: Member, name: string, roles: Record<string, string> = {}): Promise<string> {
  await member.part("add-space").click();
  await member.part("space-name").fill(name);
  await saveRoles(member, roles);
  await expect(member.part("blank")).toContainText(`No pages in ${name} yet`);
  return member.page.url().split("/").at(-1);
}

export async function setRoles(member: Member, space: string, roles: Record<string, string>): Promise<void> {
  await section(member, space).getByTestId("space-settings").click();
  await saveRoles(member, roles);
}

/** Fills in a page that is being added. */
export async function fillPage(member: Member, title: string, text: string): Promise<void> {
  await expect(member.part("title")).toBeFocused();
  await member.page.keyboard.insertText(title);
  await member.page.keyboard.press("Enter");
  if (text) await member.page.keyboard.insertText(text);
}

export async function addPageIn(member: Member, space: string, title: string, text: string): Promise<void> {
  await section(member, space).getByTestId("add-space-page").click();
  await fillPage(member, title, text);
}

export async function beginMove(member: Member, space: string): Promise<void> {
  await member.part("share").click();
  await expect(member.part("share-dialog")).toContainText("Earlier readers keep what they had");
  await member.part("move-space").selectOption({ label: space });
  await member.part("move").click();
}

export async function moveTo(member: Member, space: string): Promise<void> {
  await beginMove(member, space);
  await member.part("moved").click(MOVE);
}

export async function createGuestLink(member: Member): Promise<string> {
  await member.part("share").click();
  await expect(member.part("guest-links")).not.toBeEmpty();
  const earlier = await member.part("guest-link").count();
  await member.part("create-guest-link").click();
  const link = await member.part("guest-link").nth(earlier).inputValue();
  await member.closeDialogs();
  return link;
}

/** Pastes a picture that is known by its width. */
export function addImage(member: Member, width: number): Promise<void> {
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="9"/>`;
  return member.paste({ "text/html": `<img alt="${width}" src="data:image/svg+xml;base64,${btoa(svg)}">` });
}

export const seesImage = (member: Member, width: number): Promise<void> =>
  expect(member.editor.getByAltText(`${width}`)).toHaveJSProperty("naturalWidth", width);

/** Calls a route of the wiki's server as this member. */
export async function call(member: Member, method: string, path: string, body?: object): Promise<Response> {
  const headers = { authorization: `Bearer ${await member.token()}`, "content-type": "application/json" };
  return fetch(new URL(`app/${path}`, member.page.url()), { method, headers, body: body && JSON.stringify(body) });
}
