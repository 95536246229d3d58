export const $ = (/** @type {string} */ query) => /** @type {HTMLFormElement} */ (document.querySelector(query));
export const warn = (/** @type {string} */ text) => $("[role=alert]").replaceChildren(text);

/** Text stays text. @type {(tag: string, ...children: (Node | string)[]) => HTMLElement} */
export function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

/** @type {(onclick: () => unknown, ...children: (Node | string)[]) => HTMLElement} */
export function button(onclick, ...children) {
  return Object.assign(element("button", ...children), { onclick });
}

/** @type {(query: string, submit: (fields: Record<string, unknown>) => Promise<unknown>) => void} */
export function onSubmit(query, submit) {
  $(query).onsubmit = async (event) => {
    event.preventDefault();
    $("[role=alert]").replaceChildren();
    await submit(Object.fromEntries(new FormData($(query))));
  };
}

/**
 * Returns a function that shows a list in `parent`.
 * Unchanged lines stay in the page, so that they keep the focus and a screen reader announces only the others.
 * @type {<T>(parent: Element, render: (item: T) => HTMLElement) => (list: readonly T[]) => void}
 */
export function listView(parent, render) {
  let lines = new Map();
  parent.replaceChildren();
  return (list) => {
    const next = new Map(list.map((item) => [item, lines.get(item) ?? render(item)]));
    for (const [item, line] of lines) if (!next.has(item)) line.remove();
    for (const [index, line] of [...next.values()].entries())
      if (parent.children[index] !== line) parent.insertBefore(line, parent.children[index] ?? null);
    lines = next;
  };
}
