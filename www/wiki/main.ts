/** The wiki: draws what is known at once, then what is proven. */
import { persistStorage } from "remuda";
import { byTestId, element, say } from "../shared/dom.js";
import { keepOffline } from "../shared/offline/keep.js";
import { Assurance } from "./assurance.js";
import type { Page } from "./catalog.js";
import { addProperty } from "./content/properties.js";
import { askToDeletePage, openFiles } from "./deleting/dialogs.js";
import { openDevices } from "./devices.js";
import { action, chooseFiles, openDialog } from "./dialog.js";
import { installDrawer, showDrawer } from "./drawer.js";
import { openFinder } from "./finder.js";
import { History } from "./history/versions.js";
import { openHistory } from "./history/dialog.js";
import { askName, askToReplace, openMembers } from "./members.js";
import { Membership } from "./membership.js";
import { MergeNotices } from "./merges/notices.js";
import { messageOf, showError, showNote } from "./note.js";
import { warnOfFullStorage } from "./storage-note.js";
import { PageView, showBlank } from "./page.js";
import { face } from "./people.js";
import { openPlaceDialog } from "./place-dialog.js";
import { ReadingPlace } from "./reading-place.js";
import { restart } from "./restart.js";
import { addressOf, addressOfSpace, linkTo, parameters, parseAddress } from "./route.js";
import type { Found } from "./search.js";
import { hasStatus, Service } from "./service.js";
import { resumeMove } from "./sharing/destinations.js";
import { showToGuest } from "./sharing/guest-view.js";
import { handOver } from "./sharing/hand-over.js";
import { LateEdits } from "./sharing/late-edits.js";
import { showUnfinishedMoves } from "./sharing/move-notes.js";
import { openShare } from "./sharing/share-dialog.js";
import { confirmSilently, signInChoices, takeSignInAnswer } from "./sign-in.js";
import { SignOuts } from "./sign-outs.js";
import { leaveAfterSignOut } from "./signed-out.js";
import { type Lookup, lookUp } from "./spaces/lookup.js";
import type { OpenSpace } from "./spaces/open-space.js";
import { type Located, OpenSpaces } from "./spaces/open-spaces.js";
import { copyPastedFiles, settleSpares } from "./spaces/pasted-files.js";
import { Sidebar } from "./spaces/sidebar.js";
import { type StartingTexts, startingTexts } from "./start.js";
import { drawTools } from "./tools.js";
import { showInterruptedImport } from "./transfer/interruption.js";
import type { Workspace } from "./workspace.js";

const RECENT = 8;
const FACES = 4;
const IMPORTED = ".md,.markdown,.mdown,.mkdown,.mdwn,.mkd,.mkdn,.mdx,.rmd,.qmd,.txt,.csv,.zip,.pdf,image/*";
const UPGRADED = "This wiki was upgraded. Edits made just before the upgrade may be missing until their author opens it again.";

const transfer = () => import("./transfer/commands.js");

class Wiki {
  readonly #spaces: OpenSpaces;
  readonly #sidebar: Sidebar;
  readonly #assurance: Assurance;
  readonly #views = new Map<Workspace, PageView>();
  readonly #place = new ReadingPlace();
  /** The view of the space on screen. */
  #view: PageView | undefined;
  #recent: string[] = [];
  #isHandingOver = false;

  constructor(
    private readonly membership: Membership,
    texts: StartingTexts,
  ) {
    this.#assurance = new Assurance(membership);
    this.#spaces = new OpenSpaces(membership, texts, (space) => this.#attach(space));
    this.#sidebar = new Sidebar(membership, this.#spaces, (id) => void this.#add(this.#spaces.get(id)?.workspace, null).catch(showError));
    drawTools(() => this.#view?.editor ?? null, () => this.#view?.workspace ?? null, () => [...this.#views.keys()]);
  }

  async run(): Promise<void> {
    const { membership } = this;
    const { dataset } = document.body;
    confirmSilently(membership, (leave) => restart(() => this.#spaces.all.flatMap(({ workspace }) => workspace.library.providers), leave));
    const { workspace, loader, whenConnected } = this.#spaces.openFirst();
    say(byTestId("wiki-name"), membership.info.title);
    byTestId("all-demos").hidden = membership.info.kind !== "demo";
    this.#buttons();
    addEventListener("hashchange", () => this.#go());
    this.#spaces.addEventListener("change", () => this.#followPage());
    membership.addEventListener("change", () => this.#drawMembers());
    warnOfFullStorage(membership);
    workspace.acceptLegacyGaps(() => showNote("upgrade", UPGRADED));
    this.#drawMembers();
    showInterruptedImport(membership.parameters.database).catch(showError);
    showUnfinishedMoves(membership, this.#spaces);
    this.#go();
    dataset["state"] = "readable";
    performance.mark("wiki-readable");

    // The rest of the wiki works without a private space, whose failure the list at the side reports.
    await (workspace.space.isPrivate ? Promise.allSettled([whenConnected]) : whenConnected);
    workspace.importLegacyRecords().catch(showError);
    resumeMove(workspace).catch(showError);
    dataset["state"] = "connected";
    this.#loadMembers();
    if (membership.info.kind === "team") membership.readComments.share();
    if (membership.info.kind === "team") void persistStorage().then((answer) => (dataset["storage"] = answer));
    // The other spaces and the files for offline use must not delay the first page.
    await loader.whenFirstShown;
    const [isKept] = await Promise.all([keepOffline(), this.#spaces.openRest()]);
    dataset["offline"] = isKept ? "ready" : "unsupported";
  }

  #attach({ workspace, search }: OpenSpace): void {
    const view = new PageView(workspace, this.#assurance);
    this.#views.set(workspace, view);
    this.#view ??= view;
    this.#assurance.add(workspace);
    this.#sidebar.add(workspace);
    new LateEdits(this.#spaces, workspace);
    void settleSpares(this.#spaces, workspace);
    new MergeNotices(workspace, (lane) => {
      if (view.page?.lane !== lane) this.#navigate(lane);
      return view.editor;
    });
    workspace.tree.awareness.on("change", ({ added }: { added: number[] }) => added.length > 0 && this.#loadMembers());
    search.addEventListener("change", () => (document.body.dataset["searchable"] = String(this.#spaces.all.reduce((sum, open) => sum + open.search.size, 0))));
    workspace.closed.addEventListener("abort", () => {
      view.close();
      this.#views.delete(workspace);
      if (this.#view === view) [this.#view] = this.#views.values();
    });
  }

  /** The Members dialog reports why the list is unavailable. */
  #loadMembers(): void {
    void Promise.allSettled([this.membership.directory.load()]);
  }

  /** The page that the address names may arrive after the wiki has opened, or move to another space. */
  #followPage(): void {
    const view = this.#view;
    if (document.body.dataset["state"] === "failed" || view?.page?.hasLeft === false) return;
    if (!view?.isWriting) this.#showNewPlace();
    else if (!this.#isHandingOver) {
      this.#isHandingOver = true;
      handOver(this.#spaces, view, () => this.#showNewPlace())
        .catch(showError)
        .finally(() => (this.#isHandingOver = false));
    }
  }

  #showNewPlace(): PageView | undefined {
    const page = this.#view?.page;
    if (page && !parseAddress(location.hash)) history.replaceState(history.state, "", addressOf(page));
    this.#go();
    if (page && this.#view?.page?.hasLeft === false) showNote("action", `This page has just moved to ${this.#view.workspace.space.name}.`);
    // The page's new space may be new to this member too.
    if (page && !this.#view?.page) this.membership.refresh().catch(showError);
    return this.#view;
  }

  /** Opens the page that the address names, or the first page of its space. */
  #go(): void {
    const found = lookUp(this.#spaces, location.hash);
    byTestId<HTMLButtonElement>("share").disabled = found.kind !== "page";
    this.#place.visit(parseAddress(location.hash)?.anchor ?? "", () => this.#show(found));
    if (found.kind === "absent") showBlank(found.heading, found.reason);
    if (found.kind !== "empty") return;
    const { space } = found.workspace;
    const heading = space.isPrivate ? `No pages in ${space.name} yet` : "No pages yet";
    if (!space.mayWrite) return showBlank(heading);
    const create = action("Create the first page", {}, () => this.#add(this.#view?.workspace, null));
    const imports = this.#imports().map(([label, id, run]) => action(label, { class: "plain", "data-testid": `first-${id}` }, async () => run()));
    showBlank(heading, "Start with an empty page, or import Markdown files, an Obsidian vault, a GitHub wiki or a Notion export.", element("span", { class: "buttons" }, create, ...imports));
  }

  #imports(): [label: string, id: string, run: () => void][] {
    const choose = (accept: string) => () => {
      const target = this.#spaces.all.find(({ workspace }) => workspace === this.#view?.workspace);
      if (target) chooseFiles(accept, (files) => void this.#import(target, files).catch(showError));
    };
    return [["Import files or a zip…", "import", choose(IMPORTED)], ["Import a folder…", "import-folder", choose("folder")]];
  }

  #show(found: Lookup): void {
    const lane = found.kind === "page" ? found.page.lane : null;
    if (lane !== null && this.#view?.page?.lane === lane) return;
    this.#view?.close();
    this.#sidebar.select(lane);
    if (lane === null) document.title = this.membership.info.title;
    if (found.kind === "absent") return;
    if (lane !== null || found.workspace !== this.#view?.workspace) showDrawer(false);
    this.#view = this.#views.get(found.workspace);
    this.#assurance.select(found.workspace);
    if (lane === null) return;
    this.#recent = [lane, ...this.#recent.filter((known) => known !== lane)].slice(0, RECENT);
    this.#view?.open(lane);
    if (this.#view?.editor) copyPastedFiles(this.#view.editor, found.workspace, lane, this.#spaces);
  }

  /** Null stands for the first page of the space on screen. */
  #navigate(lane: string | null): void {
    const space = this.#view?.workspace.space;
    const start = space?.isPrivate ? addressOfSpace(space.id) : "";
    location.hash = lane === null ? start : addressOf({ lane });
    this.#go();
  }

  #showFound(found: Found): void {
    showDrawer(false);
    this.#navigate(found.lane);
    this.#view?.mark(found);
    if (found.words.length > 0) this.#place.showHit();
  }

  // --- what a person can do

  #buttons(): void {
    const on = (id: string, run: () => void) => byTestId(id).addEventListener("click", run);
    const find = () => openFinder(this.#spaces, [...new Set(this.#recent.flatMap((lane) => this.#spaces.find(lane)?.page ?? []))], (found) => this.#showFound(found));
    on("find", find);
    on("members", () => void openMembers(this.membership));
    on("protect", () => openDevices(this.membership, this.membership.me));
    on("archive", () => this.#openArchive());
    on("share", () => this.#view?.page && openShare(this.#spaces, this.#view.workspace, this.#view.page));
    // Following the skip link would replace the page's address.
    document.querySelector(".skip")?.addEventListener("click", (event) => {
      event.preventDefault();
      byTestId("page").focus();
    });
    installDrawer();
    on("more", () => this.#menu(byTestId("menu").hidden));
    document.addEventListener("keydown", (event) => {
      if (event.key === "k" && (event.ctrlKey || event.metaKey)) {
        event.preventDefault();
        if (!document.querySelector("dialog")) find();
      }
      if (event.key === "Escape") {
        this.#menu(false);
        showDrawer(false);
      }
    });
    document.addEventListener("pointerdown", ({ target }) => {
      if (!byTestId("menu").contains(target as Node) && !byTestId("more").contains(target as Node)) this.#menu(false);
    });
    if (navigator.platform.startsWith("Mac")) say(byTestId("find-key"), "⌘ K");
    byTestId<HTMLButtonElement>("more").disabled = false;
  }

  async #add(workspace: Workspace | undefined, parent: Page | null): Promise<void> {
    if (!workspace) return;
    this.#navigate(await workspace.addPage("", parent?.lane ?? null));
    byTestId("title").focus();
  }

  async #import({ workspace, imported }: OpenSpace, files: File[]): Promise<void> {
    const shown = this.#view?.page?.lane;
    // A person who went to another page meanwhile stays there.
    const open = (lane: string) => (!shown || this.#view?.page?.lane === shown) && this.#navigate(lane);
    await (await transfer()).importFiles(workspace, imported, files, open);
  }

  #menu(isOpen: boolean): void {
    const menu = byTestId("menu");
    if (menu.hidden === !isOpen) return;
    if (menu.contains(document.activeElement)) byTestId("more").focus();
    menu.hidden = !isOpen;
    byTestId("more").setAttribute("aria-expanded", String(isOpen));
    if (!isOpen || !this.#view) return;
    const { page, editor, authors, workspace } = this.#view;
    const { catalog, space, files } = workspace;
    const item = (label: string, id: string, run: () => void) => {
      const button = element("button", { type: "button", role: "menuitem", "data-testid": id }, label);
      button.addEventListener("click", () => {
        this.#menu(false);
        run();
      });
      return button;
    };
    menu.replaceChildren();
    if (page && !page.hasLeft && space.mayWrite) {
      menu.append(
        item("New page below this one", "add-below", () => void this.#add(workspace, page).catch(showError)),
        item("Rename", "rename", () => byTestId<HTMLTextAreaElement>("title").select()),
        item("Move to…", "move-page", () => openPlaceDialog(catalog, page, () => this.#sidebar.select(page.lane))),
        ...(this.membership.info.kind === "team" ? [item("Move to another space…", "move-to-space", () => openShare(this.#spaces, workspace, page).querySelector<HTMLElement>("[data-testid=move-space]")?.focus())] : []),
        item(page.isArchived ? "Restore from the archive" : "Archive", "archive-page", () => this.#archive(page, !page.isArchived)),
      );
    }
    if (page?.isArchived && !page.hasLeft && space.mayDelete) menu.append(item("Delete for good…", "delete-page", () => askToDeletePage(workspace, page)));
    if (space.mayDelete) menu.append(item("Delete a file…", "delete-files", () => openFiles(workspace, page)));
    if (editor?.isEditable) menu.append(item("Add a property", "add-property", () => addProperty(editor)));
    if (page && editor && authors && !this.#view.isMissing) {
      menu.append(
        item("Page history", "history", () => openHistory(new History(workspace.page(page.lane).doc), editor, authors, files)),
        item("Export as Markdown", "export", () => void transfer().then(({ exportPage }) => exportPage(workspace, page)).catch(showError)),
        item("Print…", "print", () => print()),
      );
    }
    if (menu.childElementCount > 0) menu.append(element("hr"));
    if (space.mayWrite) menu.append(...this.#imports().map((choice) => item(...choice)));
    menu.append(item(this.#spaces.listed.length > 1 ? `Export the space “${space.name}”` : "Export the whole wiki", "export-all", () => void transfer().then(({ exportAll }) => exportAll(workspace)).catch(showError)));
    menu.querySelector("button")?.focus();
    menu.onkeydown = (event) => {
      if (event.key === "Tab") return this.#menu(false);
      const items = [...menu.querySelectorAll("button")];
      const at = items.indexOf(document.activeElement as HTMLButtonElement);
      const next = { ArrowDown: (at + 1) % items.length, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
      if (next === undefined) return;
      event.preventDefault();
      items.at(next)?.focus();
    };
  }

  #archive(page: Page, isArchived: boolean): void {
    this.#view?.workspace.catalog.archive(page.lane, isArchived);
    if (isArchived) this.#navigate(page.parent);
    else this.#sidebar.select(page.lane);
    say(byTestId("live"), isArchived ? `${page.title} is in the archive.` : `${page.title} is back.`);
  }

  #openArchive(): void {
    const archived = this.#spaces.all.flatMap(({ workspace }) => workspace.catalog.archived.map((page) => ({ workspace, page })));
    const row = ({ workspace: { catalog, space }, page }: Located) => {
      const above = catalog.page(page.parent ?? "");
      return element("li", {}, element("div", {}, element("a", { href: addressOf(page) }, page.title), space.isPrivate && element("small", {}, `in ${space.name}`), above && element("small", {}, `under ${catalog.path(above)}`)));
    };
    const dialog = openDialog(
      "archive",
      "Archive",
      element("p", {}, "Archived pages, and the pages below them, keep their text and their history. Open one to read or restore it. An owner can also delete it for good there."),
      archived.length === 0
        ? element("p", { class: "fine empty" }, "Nothing is archived. Use a page’s menu to archive it.")
        : element("ul", { class: "people" }, ...archived.map(row)),
    );
    dialog.addEventListener("click", ({ target }) => (target as Element).closest("a") && dialog.close());
  }

  #drawMembers(): void {
    const { directory, me, isRemoved } = this.membership;
    byTestId("protect").hidden = isRemoved || me.hasRecoveryCode !== false || Boolean(me.account);
    const present = directory.members.filter(({ removedAtMs }) => removedAtMs === null);
    byTestId("faces").replaceChildren(...present.slice(0, FACES).map(({ name, holderKey }) => face(name, holderKey)));
  }
}

const inHash = (name: "invite" | "device" | "guest"): string | null => new URLSearchParams(location.hash.slice(1)).get(name);

function failed(thrown: unknown): void {
  document.body.dataset["state"] = "failed";
  showBlank("This wiki cannot be opened", messageOf(thrown), action("Try again", {}, async () => location.reload()));
}

function showSignedOut(): void {
  document.body.dataset["state"] = "refused";
  const text = "The wiki is deleted from this browser. Its server cannot be reached, and learns of the sign-out when this page is next online.";
  showBlank("You have signed out", text, action("Sign in", {}, async () => location.reload()));
}

/** Shows a team server's refusal, with the ways to get in. */
async function refused(thrown: unknown): Promise<void> {
  const wiki = parameters(new URL(location.href), true);
  if (hasStatus(thrown, 0) && new SignOuts(wiki).arePending && !inHash("invite") && !inHash("device")) return showSignedOut();
  if (!hasStatus(thrown, 401, 403, 409, 502)) throw thrown;
  const info = await new Service(wiki.node).info().catch(() => null);
  if (info?.kind !== "team") throw thrown;
  document.body.dataset["state"] = "refused";
  say(byTestId("wiki-name"), info.title);
  const back = action("Back to the wiki", { class: "plain" }, async () => location.assign(linkTo("")));
  showBlank(`Sign in to ${info.title}`, messageOf(thrown), Membership.exists(wiki) && back);
  byTestId("blank").append(signInChoices(wiki, info.signIn));
}

async function main(): Promise<void> {
  const guest = inHash("guest");
  addEventListener("hashchange", () => (guest || inHash("guest") || inHash("invite") || inHash("device")) && location.reload());
  if (guest) return showToGuest(parameters(new URL(location.href), true).node, guest);
  const answer = await takeSignInAnswer(parameters(new URL(location.href), true));
  const address = new URL(location.href);
  new SignOuts(parameters(address, true)).send().catch(showError);
  const [code, device] = [inHash("invite"), inHash("device")];
  const visitor = { name: address.searchParams.get("name"), ...(code && { invite: { code, askName, askToReplace } }), ...(device && { code: device }), ...(answer && { answer }) };
  const open = (hasWiki: boolean) => Membership.open(parameters(address, hasWiki), visitor);
  const membership = await open(true).catch((thrown: unknown) => {
    if (address.searchParams.has("node") || !hasStatus(thrown, 0, 404)) throw thrown;
    // Offline, the wiki at the next port is tried only if this browser has joined it.
    if (hasStatus(thrown, 0) && !Membership.exists(parameters(address, false))) throw thrown;
    return open(false);
  });
  leaveAfterSignOut(membership.remembered);
  // People share what is in the address bar.
  address.searchParams.delete("name");
  address.hash = code || device ? "" : location.hash;
  history.replaceState(history.state, "", address);
  await new Wiki(membership, await startingTexts(membership, true)).run();
}

main().catch(refused).catch(failed);
