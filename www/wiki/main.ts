/** The wiki: draws what is known at once, then what is proven. */
import { persistStorage } from "remuda";
import { byTestId, element, say } from "../shared/dom.js";
import { keepOffline } from "../shared/offline/keep.js";
import { Assurance } from "./assurance.js";
import type { Page } from "./catalog.js";
import { addProperty } from "./content/properties.js";
import { openDevices } from "./devices.js";
import { action, chooseFiles, openDialog } from "./dialog.js";
import { prefetchImages } from "./files/prefetch.js";
import { openFinder } from "./finder.js";
import { History } from "./history/versions.js";
import { openHistory } from "./history/dialog.js";
import { ImportedPages } from "./imported-pages.js";
import { Loader } from "./loader.js";
import { askName, openMembers } from "./members.js";
import { Membership } from "./membership.js";
import { MergeNotices } from "./merges/notices.js";
import { messageOf, showError, showNote } from "./note.js";
import { PageView, showBlank } from "./page.js";
import { face } from "./people.js";
import { openPlaceDialog } from "./place-dialog.js";
import { ReadingPlace } from "./reading-place.js";
import { addressOf, linkTo, parameters, parseAddress } from "./route.js";
import { type Found, Search } from "./search.js";
import { hasStatus, Service } from "./service.js";
import { openShare } from "./share.js";
import { signInChoices, takeSignInAnswer } from "./sign-in.js";
import { leaveAfterSignOut } from "./signed-out.js";
import { drawTools } from "./tools.js";
import { showInterruptedImport } from "./transfer/interruption.js";
import { Tree } from "./tree.js";
import { Workspace } from "./workspace.js";

const RECENT = 8;
const FACES = 4;
const IMPORTED = ".md,.markdown,.mdown,.mkdown,.mdwn,.mkd,.mkdn,.mdx,.rmd,.qmd,.txt,.csv,.zip,.pdf,image/*";
const UPGRADED = "This wiki was upgraded. Edits made just before the upgrade may be missing until their author opens it again.";

const transfer = () => import("./transfer/commands.js");

class Wiki {
  readonly #tree: Tree;
  readonly #view: PageView;
  readonly #search: Search;
  readonly #imported: ImportedPages;
  readonly #assurance: Assurance;
  readonly #place = new ReadingPlace();
  #recent: string[] = [];

  constructor(private readonly workspace: Workspace) {
    this.#assurance = new Assurance(workspace);
    this.#tree = new Tree(workspace.catalog, () => workspace.membership.mayWrite);
    this.#view = new PageView(workspace, this.#assurance);
    this.#search = new Search(workspace);
    this.#imported = new ImportedPages(workspace, this.#search);
    new MergeNotices(workspace, (lane) => {
      if (this.#view.page?.lane !== lane) this.#navigate(lane);
      return this.#view.editor;
    });
    drawTools(() => this.#view.editor, workspace);
  }

  async run(): Promise<void> {
    const { catalog, tree, membership, remuda, files } = this.workspace;
    const { dataset } = document.body;
    say(byTestId("wiki-name"), membership.info.title);
    this.#buttons();
    addEventListener("hashchange", () => this.#go());
    // The page that the address names may arrive after the wiki has opened.
    const retry = () => queueMicrotask(() => this.#view.page ?? this.#go());
    catalog.watch(retry);
    tree.on("sync", retry);
    membership.addEventListener("change", () => {
      this.#drawMembers();
      retry();
    });
    // The Members dialog reports why the list is unavailable.
    const loadMembers = () => void Promise.allSettled([membership.directory.load()]);
    tree.awareness.on("change", ({ added }: { added: number[] }) => added.length > 0 && loadMembers());
    this.#search.addEventListener("change", () => (dataset["searchable"] = String(this.#search.size)));
    this.workspace.acceptLegacyGaps(() => showNote("upgrade", UPGRADED));
    this.#drawMembers();
    showInterruptedImport(this.workspace.membership.parameters.database).catch(showError);
    this.#go();
    const loader = new Loader(this.workspace, this.#search, this.#imported);
    dataset["state"] = "readable";
    performance.mark("wiki-readable");

    // The badge must know of unsent imported pages before it can say Saved.
    await this.workspace.index.whenLoaded;
    this.#assurance.follow(await remuda);
    files.follow(await remuda);
    this.workspace.whenOutdated().then(() => location.reload(), showError);
    await tree.whenLoaded;
    this.workspace.importLegacyRecords().catch(showError);
    dataset["state"] = "connected";
    loadMembers();
    if (membership.info.kind === "team") void persistStorage().then((answer) => (dataset["storage"] = answer));
    tree.whenSynced.then(() => (membership.mayWrite ? files.replaceLost() : undefined)).catch((error: unknown) => console.warn("The files were not checked.", error));
    await this.#search.start();
    loader.whenLoaded.then(() => prefetchImages(files, membership.remembered)).catch(showError);
    // The files for offline use must not delay the first page.
    await loader.whenFirstShown;
    dataset["offline"] = (await keepOffline()) ? "ready" : "unsupported";
  }

  /** Opens the page that the address names, or the first page if it names none. */
  #go(): void {
    const { catalog, tree, membership } = this.workspace;
    const wanted = parseAddress(location.hash);
    const page = wanted === null ? catalog.first : catalog.find(wanted.prefix);
    byTestId<HTMLButtonElement>("share").disabled = !page;
    this.#place.visit(wanted?.anchor ?? "", () => (page ? this.#open(page.lane) : this.#view.close()));
    if (page) return;
    if (!tree.synced) showBlank("Loading…", "This page will open as soon as it reaches this device.");
    else if (wanted) showBlank("Page not found", "Check the link. If the page was created offline, it opens here when its author reconnects.");
    else if (!membership.mayWrite) showBlank("No pages yet");
    else {
      const create = action("Create the first page", {}, () => this.#add(null));
      const imports = this.#imports().map(([label, id, run]) => action(label, { class: "plain", "data-testid": `first-${id}` }, async () => run()));
      showBlank("No pages yet", "Start with an empty page, or import Markdown files, an Obsidian vault, a GitHub wiki or a Notion export.", element("span", { class: "buttons" }, create, ...imports));
    }
  }

  #imports(): [label: string, id: string, run: () => void][] {
    const choose = (accept: string) => () => chooseFiles(accept, (files) => void this.#import(files).catch(showError));
    return [["Import files or a zip…", "import", choose(IMPORTED)], ["Import a folder…", "import-folder", choose("folder")]];
  }

  #open(lane: string): void {
    if (this.#view.page?.lane === lane) return;
    this.#recent = [lane, ...this.#recent.filter((known) => known !== lane)].slice(0, RECENT);
    this.#side(false);
    this.#tree.select(lane);
    this.#view.open(lane);
  }

  #navigate(lane: string | null): void {
    location.hash = lane === null ? "" : addressOf({ lane });
    this.#go();
  }

  #showFound(found: Found): void {
    this.#navigate(found.lane);
    this.#view.mark(found);
    if (found.words.length > 0) this.#place.showHit();
  }

  // --- what a person can do

  #buttons(): void {
    const on = (id: string, run: () => void) => byTestId(id).addEventListener("click", run);
    const find = () => openFinder(this.#search, this.workspace.catalog, this.#recent.flatMap((lane) => this.workspace.catalog.page(lane) ?? []), (found) => this.#showFound(found));
    on("find", find);
    on("members", () => void openMembers(this.workspace.membership));
    on("protect", () => openDevices(this.workspace.membership, this.workspace.membership.me));
    on("archive", () => this.#openArchive());
    on("add-page", () => void this.#add(null).catch(showError));
    on("share", () => this.#view.page && openShare(this.workspace, this.#view.page));
    // Following the skip link would replace the page's address.
    document.querySelector(".skip")?.addEventListener("click", (event) => {
      event.preventDefault();
      byTestId("page").focus();
    });
    on("open-side", () => this.#side(true));
    on("close-side", () => this.#side(false));
    on("scrim", () => this.#side(false));
    on("more", () => this.#menu(byTestId("menu").hidden));
    document.addEventListener("keydown", (event) => {
      if (event.key === "k" && (event.ctrlKey || event.metaKey)) {
        event.preventDefault();
        if (!document.querySelector("dialog")) find();
      }
      if (event.key === "Escape") {
        this.#menu(false);
        this.#side(false);
      }
    });
    document.addEventListener("pointerdown", ({ target }) => {
      if (!byTestId("menu").contains(target as Node) && !byTestId("more").contains(target as Node)) this.#menu(false);
    });
    if (navigator.platform.startsWith("Mac")) say(byTestId("find-key"), "⌘ K");
    byTestId<HTMLButtonElement>("more").disabled = false;
  }

  async #add(parent: Page | null): Promise<void> {
    this.#navigate(await this.workspace.addPage("", parent?.lane ?? null));
    byTestId("title").focus();
  }

  async #import(files: File[]): Promise<void> {
    const shown = this.#view.page?.lane;
    // A person who went to another page meanwhile stays there.
    const open = (lane: string) => (!shown || this.#view.page?.lane === shown) && this.#navigate(lane);
    await (await transfer()).importFiles(this.workspace, this.#imported, files, open);
  }

  #menu(isOpen: boolean): void {
    const menu = byTestId("menu");
    if (menu.hidden === !isOpen) return;
    if (menu.contains(document.activeElement)) byTestId("more").focus();
    menu.hidden = !isOpen;
    byTestId("more").setAttribute("aria-expanded", String(isOpen));
    if (!isOpen) return;
    const { page, editor, authors } = this.#view;
    const { catalog, membership, files } = this.workspace;
    const item = (label: string, id: string, run: () => void) => {
      const button = element("button", { type: "button", role: "menuitem", "data-testid": id }, label);
      button.addEventListener("click", () => {
        this.#menu(false);
        run();
      });
      return button;
    };
    menu.replaceChildren();
    if (page && membership.mayWrite) {
      menu.append(
        item("New page below this one", "add-below", () => void this.#add(page).catch(showError)),
        item("Rename", "rename", () => byTestId<HTMLTextAreaElement>("title").select()),
        item("Move to…", "move-page", () => openPlaceDialog(catalog, page, () => this.#tree.select(page.lane))),
        item(page.isArchived ? "Restore from the archive" : "Archive", "archive-page", () => this.#archive(page, !page.isArchived)),
      );
    }
    if (editor?.isEditable) menu.append(item("Add a property", "add-property", () => addProperty(editor)));
    if (page && editor && authors && !this.#view.isMissing) {
      menu.append(
        item("Page history", "history", () => openHistory(new History(this.workspace.page(page.lane).doc), editor, authors, files)),
        item("Export as Markdown", "export", () => void transfer().then(({ exportPage }) => exportPage(this.workspace, page)).catch(showError)),
        item("Print…", "print", () => print()),
      );
    }
    if (menu.childElementCount > 0) menu.append(element("hr"));
    if (membership.mayWrite) menu.append(...this.#imports().map((choice) => item(...choice)));
    menu.append(item("Export the whole wiki", "export-all", () => void transfer().then(({ exportAll }) => exportAll(this.workspace)).catch(showError)));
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
    this.workspace.catalog.archive(page.lane, isArchived);
    if (isArchived) this.#navigate(page.parent);
    else this.#tree.select(page.lane);
    say(byTestId("live"), isArchived ? `${page.title} is in the archive.` : `${page.title} is back.`);
  }

  #openArchive(): void {
    const { catalog } = this.workspace;
    const { archived } = catalog;
    const row = (page: Page) => {
      const above = catalog.page(page.parent ?? "");
      return element("li", {}, element("div", {}, element("a", { href: addressOf(page) }, page.title), above && element("small", {}, `under ${catalog.path(above)}`)));
    };
    const dialog = openDialog(
      "archive",
      "Archive",
      element("p", {}, "Archived pages, and the pages below them, keep their text and their history. Open one to read it or to restore it."),
      archived.length === 0
        ? element("p", { class: "fine empty" }, "Nothing is archived. Use a page’s menu to archive it.")
        : element("ul", { class: "people" }, ...archived.map(row)),
    );
    dialog.addEventListener("click", ({ target }) => (target as Element).closest("a") && dialog.close());
  }

  #side(isOpen: boolean): void {
    const closesOverFocus = !isOpen && document.body.dataset["side"] === "open" && byTestId("side").contains(document.activeElement);
    if (closesOverFocus) byTestId("open-side").focus();
    document.body.dataset["side"] = isOpen ? "open" : "closed";
    byTestId("open-side").setAttribute("aria-expanded", String(isOpen));
    byTestId("scrim").hidden = !isOpen;
    if (isOpen) byTestId("close-side").focus();
  }

  #drawMembers(): void {
    const { directory, me, isRemoved, mayWrite } = this.workspace.membership;
    byTestId<HTMLButtonElement>("add-page").disabled = !mayWrite;
    byTestId("protect").hidden = isRemoved || me.hasRecoveryCode !== false || Boolean(me.account);
    const present = directory.members.filter(({ removedAtMs }) => removedAtMs === null);
    byTestId("faces").replaceChildren(...present.slice(0, FACES).map(({ name, holderKey }) => face(name, holderKey)));
  }
}

const inHash = (name: "invite" | "device"): string | null => new URLSearchParams(location.hash.slice(1)).get(name);

function failed(thrown: unknown): void {
  document.body.dataset["state"] = "failed";
  showBlank("This wiki cannot be opened", messageOf(thrown), action("Try again", {}, async () => location.reload()));
}

/** Shows a team server's refusal, with the ways to get in. */
async function refused(thrown: unknown): Promise<void> {
  if (!hasStatus(thrown, 401, 403, 409, 502)) throw thrown;
  const wiki = parameters(new URL(location.href), true);
  const info = await new Service(wiki.node).info().catch(() => null);
  if (info?.kind !== "team") throw thrown;
  document.body.dataset["state"] = "refused";
  say(byTestId("wiki-name"), info.title);
  const back = action("Back to the wiki", { class: "plain" }, async () => location.assign(linkTo("")));
  showBlank(`Sign in to ${info.title}`, messageOf(thrown), Membership.exists(wiki) && back);
  byTestId("blank").append(signInChoices(wiki, info.signIn));
}

async function main(): Promise<void> {
  addEventListener("hashchange", () => (inHash("invite") || inHash("device")) && location.reload());
  const answer = takeSignInAnswer();
  const address = new URL(location.href);
  const [code, device] = [inHash("invite"), inHash("device")];
  const visitor = { name: address.searchParams.get("name"), ...(code && { invite: { code, askName } }), ...(device && { code: device }), ...(answer && { answer }) };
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
  await new Wiki(await Workspace.open(membership)).run();
}

main().catch(refused).catch(failed);
