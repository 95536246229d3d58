/** The search dialog: type, choose with the arrows, Enter. */
import { byTestId, element, say } from "../shared/dom.js";
import type { Page } from "./catalog.js";
import { openDialog } from "./dialog.js";
import { type Found, MOST, Search } from "./search.js";
import type { OpenSpaces } from "./spaces/open-spaces.js";

export function openFinder(spaces: OpenSpaces, recent: readonly Page[], open: (found: Found) => void): void {
  const input = element("input", {
    type: "text",
    dir: "auto",
    enterkeyhint: "search",
    role: "combobox",
    placeholder: "Search every page",
    "aria-label": "Search every page",
    "aria-expanded": "true",
    "aria-controls": "found",
    "aria-autocomplete": "list",
    "data-testid": "finder-input",
    autocomplete: "off",
    spellcheck: "false",
  });
  const list = element("ul", { id: "found", role: "listbox", "aria-label": "Pages found", "data-testid": "found" });
  const told = element("p", { class: "fine told", role: "status" });
  const dialog = openDialog("finder", "Search", input, list, told);
  let chosen = 0;
  let found: Found[] = [];

  const choose = (index: number) => {
    const items = [...list.children];
    chosen = Math.max(0, Math.min(index, items.length - 1));
    items.forEach((item, at) => item.setAttribute("aria-selected", String(at === chosen)));
    items[chosen]?.scrollIntoView({ block: "nearest" });
    const id = items[chosen]?.id;
    if (id !== undefined) input.setAttribute("aria-activedescendant", id);
    else input.removeAttribute("aria-activedescendant");
  };
  const go = (lane: string | undefined) => {
    const hit = found.find((one) => one.lane === lane);
    if (!hit) return;
    dialog.close();
    byTestId("page").focus();
    open(hit);
  };
  const draw = () => {
    const searches = spaces.all.map(({ search }) => search);
    const words = input.value.trim();
    found = words === "" ? recent.map(({ lane, title }) => ({ lane, title, before: "", match: "", after: "", words: [], isInComment: false })) : Search.find(searches, words);
    list.replaceChildren(...found.map((one, index) => row(one, index, spaces)));
    list.hidden = found.length === 0;
    const complete = searches.reduce((sum, search) => sum + search.complete, 0);
    const size = searches.reduce((sum, { workspace }) => sum + workspace.catalog.size, 0);
    const unopened = searches.length < spaces.listed.length ? " Some spaces are not open yet." : "";
    const all = complete < size ? ` Still reading: ${complete} of ${size} pages.` : unopened;
    say(told, words === "" ? `Recent pages. Your searches stay in this browser.${all}` : found.length === 0 ? `No page has “${words}”.${all}` : `${found.length >= MOST ? `The best ${found.length}` : found.length} found.${all}`);
    choose(chosen);
  };
  input.addEventListener("input", () => {
    chosen = 0;
    draw();
  });
  // Results stay still under the pointer: only an empty list is refreshed as pages arrive.
  const refresh = () => list.hidden && draw();
  const shown = new AbortController();
  const followed = new Set<Search>();
  const follow = () => {
    for (const { search } of spaces.all.filter(({ search }) => !followed.has(search))) {
      followed.add(search);
      search.addEventListener("change", refresh, { signal: shown.signal });
      void search.load().then(draw);
    }
  };
  spaces.addEventListener("change", follow, { signal: shown.signal });
  dialog.addEventListener("close", () => shown.abort());
  input.addEventListener("keydown", (event) => {
    if (event.isComposing) return;
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step !== undefined) choose(chosen + step);
    else if (event.key === "Enter") go((list.children[chosen] as HTMLElement | undefined)?.dataset["lane"]);
    else return;
    event.preventDefault();
  });
  list.addEventListener("click", ({ target }) => go((target as Element).closest<HTMLElement>("[data-lane]")?.dataset["lane"]));
  follow();
  draw();
  input.focus();
}

function row({ lane, title, before, match, after }: Found, index: number, spaces: OpenSpaces): HTMLElement {
  const { workspace, page } = spaces.find(lane) ?? {};
  const above = (page && workspace?.catalog.ancestors(page).map((it) => it.title)) ?? [];
  const place = (workspace?.space.isPrivate ? [workspace.space.name, ...above] : above).join(" / ");
  const path = [page?.isArchived && "Archived", place].filter(Boolean).join(" · ");
  return element(
    "li",
    { role: "option", id: `found-${index}`, "data-lane": lane, "aria-selected": "false" },
    element("strong", { dir: "auto" }, title),
    path !== "" && element("small", {}, path),
    match !== "" && element("span", { dir: "auto" }, before, element("mark", {}, match), after),
  );
}
