import { connect } from "remuda";
import { getFileBlob, putFile } from "remuda/files";
import { presence } from "remuda/presence";

const $ = (/** @type {string} */ query) => /** @type {HTMLInputElement} */ (document.querySelector(query));
const report = (/** @type {Error} */ { message }) => $("[role=alert]").replaceChildren(message);
addEventListener("unhandledrejection", ({ reason }) => report(reason));
// The address names the room, and its part after "#" is the token.
const lane = location.search.slice(1) || "general";
for (const link of document.querySelectorAll("a")) link.hash = location.hash;
const connecting = connect("/access", { token: location.hash.slice(1) });
connecting.catch(report);
const remuda = await connecting;

/** @type {(item: import("remuda").Item) => HTMLElement[]} */
function render(item) {
  if (!("record" in item) || !item.payload) return [];
  const [line, name] = [document.createElement("p"), document.createElement("b")];
  name.textContent = `${item.author ?? `(${item.authorship})`}: `;
  try {
    const { text, file } = JSON.parse(new TextDecoder().decode(item.payload));
    line.append(name, `${text} `);
    if (file)
      line.append(
        Object.assign(document.createElement("button"), { textContent: file.name, onclick: () => save(file) }),
      );
  } catch {
    line.replaceChildren(name, "This message cannot be read.");
  }
  return [line];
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
  const ticket = await remuda.append({ lane, payload: JSON.stringify({ text, file }) });
  document.forms[0]?.reset();
  typing.set(null);
  await ticket.durable;
};

const messages = remuda.subscribe({ lanes: [lane], from: { last: 20 }, onGap: "accept" });
$("#earlier").onclick = async () => $("[role=log]").prepend(...(await messages.loadEarlier(20)).flatMap(render));
async function follow() {
  for await (const item of messages) {
    $("[role=log]").append(...render(item));
    $("[role=log]").lastElementChild?.scrollIntoView();
  }
}
follow().catch(report);
