import { connect } from "remuda";
import { getFileBlob, putFile } from "remuda/files";
import { presence } from "remuda/presence";
import { parse } from "./message.js";

const $ = (/** @type {string} */ query) => /** @type {HTMLInputElement} */ (document.querySelector(query));
const report = (/** @type {Error} */ { message }) => $("[role=alert]").replaceChildren(message);
addEventListener("unhandledrejection", ({ reason }) => report(reason));
// The address names the room, and its part after "#" is the token.
const lane = location.search.slice(1) || "general";
for (const link of document.querySelectorAll("a")) link.hash = location.hash;
const connecting = connect("/access", { token: location.hash.slice(1) });
connecting.catch(report);
const remuda = await connecting;
const messages = await remuda.messages(lane, { from: { last: 20 }, parse });

/** @type {(message: import("remuda").Message<import("./message.js").Chat>) => HTMLElement} */
function render({ author, record, data: { text, file } }) {
  const [line, name] = [document.createElement("p"), document.createElement("b")];
  name.textContent = `${author ?? `(${record.authorship})`}: `;
  line.append(name, `${text} `);
  if (file)
    line.append(Object.assign(document.createElement("button"), { textContent: file.name, onclick: () => save(file) }));
  return line;
}

/** @type {(file: import("remuda/files").FileReference) => Promise<void>} */
async function save(file) {
  const href = URL.createObjectURL(await getFileBlob(remuda, file));
  Object.assign(document.createElement("a"), { href, download: file.name }).click();
}

const typing = presence(remuda, { lane });
typing.addEventListener("change", () => {
  $("[role=status]").textContent = typing.peers.map(({ author }) => `${author ?? "Somebody"} is typing.`).join(" ");
});
$("[name=text]").oninput = () => typing.set($("[name=text]").value ? "typing" : null);

$("form").hidden = false;
$("form").onsubmit = async (event) => {
  event.preventDefault();
  const [text, chosen] = [$("[name=text]").value, $("[name=file]").files?.[0]];
  if (!text && !chosen) return;
  const file = chosen && (await putFile(remuda, chosen, { lane }));
  const ticket = await messages.append({ text, file });
  document.forms[0]?.reset();
  typing.set(null);
  await ticket.durable;
};

$("#earlier").onclick = async () => $("[role=log]").prepend(...(await messages.loadEarlier(20)).map(render));
async function follow() {
  for await (const message of messages) {
    $("[role=log]").append(render(message));
    $("[role=log]").lastElementChild?.scrollIntoView();
  }
}
follow().catch(report);
