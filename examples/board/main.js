import { Editor } from "@tiptap/core";
import StarterKit from "@tiptap/starter-kit";
import { connect } from "remuda";
import { getFileBlob, putFile } from "remuda/files";
import { presence } from "remuda/presence";
import { Collaboration } from "remuda/tiptap";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";

const $ = (/** @type {string} */ query) => /** @type {HTMLFormElement} */ (document.querySelector(query));
/** @type {<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, fields?: object) => HTMLElementTagNameMap[Tag]} */
const create = (tag, fields) => Object.assign(document.createElement(tag), fields);
const report = (/** @type {{ message: string }} */ { message }) => $("[role=alert]").replaceChildren(message);
addEventListener("unhandledrejection", ({ reason }) => report(reason));

// The address names the board, and its part after "#" is the token.
const [board, token] = [location.search.slice(1), location.hash.slice(1)];
$("h1").textContent = board;
const connecting = connect(`/access/${board}`, { token });
connecting.catch(report);
const remuda = await connecting;
const [access, feed] = [await remuda.access(), await remuda.messages("feed", { from: { last: 20 }, parse: String })];
const { doc } = new RemudaProvider(remuda, "board", new Y.Doc());
const [cards, room] = [doc.getMap("cards"), presence(remuda, { lane: "feed" })];
const views = /** @type {Map<string, ReturnType<typeof showCard>>} */ (new Map());

function showCard(/** @type {string} */ id) {
  const [article, links] = [create("article"), create("p")];
  const picker = create("input", { type: "file", ariaLabel: "Attach" });
  article.append(create("h2", { textContent: cards.get(id) }));
  const extensions = [StarterKit.configure({ undoRedo: false }), Collaboration.configure({ document: doc, field: id })];
  const editor = new Editor({ element: article, extensions });
  const files = /** @type {Y.Array<import("remuda/files").FileReference>} */ (doc.getArray(`files/${id}`));
  picker.onchange = async () =>
    picker.files?.[0] && files.push([await putFile(remuda, picker.files[0], { lane: "feed" })]);
  const link = (/** @type {import("remuda/files").FileReference} */ file) => {
    const save = (/** @type {Blob} */ blob) =>
      create("a", { href: URL.createObjectURL(blob), download: file.name }).click();
    return create("button", { textContent: file.name, onclick: () => getFileBlob(remuda, file).then(save) });
  };
  files.observe(() => links.replaceChildren(...files.map(link)));
  links.append(...files.map(link));
  $("#cards").appendChild(article).append(links, picker);
  return { editor, picker };
}

function show() {
  const canWrite = access.verbs.includes("APPEND");
  for (const id of cards.keys()) if (!views.has(id)) views.set(id, showCard(id));
  for (const { editor, picker } of views.values()) {
    editor.setEditable(canWrite);
    picker.hidden = !canWrite;
  }
  $("#card").hidden = $("#post").hidden = !canWrite;
  $("#member").hidden = access.role !== "admin";
  const others = room.peers.map(({ author }) => ` ${author} is here.`).join("");
  $("[role=status]").textContent = `${access.user} (${access.role ?? "no access"}).${others}`;
}
const announce = () => room.set(access.verbs.includes("APPEND") || null);
for (const source of [access, room]) source.addEventListener("change", show);
access.addEventListener("change", announce);
cards.observe(show);
announce();
show();

/** @type {(query: string, submit: (text: string) => unknown) => void} */
const onSubmit = (query, submit) =>
  $(query).addEventListener("submit", async (event) => {
    event.preventDefault();
    await submit($(`${query} input`).value);
    $(query).reset();
  });
onSubmit("#card", (title) => cards.set(crypto.randomUUID(), title));
onSubmit("#post", (text) => feed.append(text));
onSubmit("#member", async (user) => {
  const request = { method: "PUT", headers: { authorization: `Bearer ${token}` } };
  const response = await fetch(`/members/${encodeURIComponent(user)}/${$("select").value}`, request);
  report({ message: response.ok ? "" : await response.text() });
});

const line = (/** @type {import("remuda").Message<string>} */ { author, createdAt, data }) =>
  create("p", { textContent: `${author}: ${data}`, title: createdAt.toLocaleString() });
$("#earlier").onclick = async () => $("[role=log]").prepend(...(await feed.loadEarlier(20)).map(line));
for await (const message of feed) $("[role=log]").append(line(message));
