/** A group chat on `remuda/streaming/mls`. `?name=` selects the user. */
import { type GroupInfo, type MlsMessage, openMls, RemudaError } from "remuda/streaming/mls";
import { byTestId, say } from "../shared/dom.js";
import { keepOffline } from "../shared/offline/keep.js";
import { showStatus } from "./status.js";
import { ChatView } from "./view.js";

function notify(text: string): void {
  say(byTestId("notice"), text);
  byTestId("notice").hidden = text === "";
}

function report(thrown: unknown): void {
  const { meaning, details } = RemudaError.from(thrown);
  notify(details ? `${meaning} (${details})` : meaning);
}

/** Submits a field's text. The text is put back if `action` fails. */
function onSubmit(form: string, field: string, action: (text: string) => Promise<void>): void {
  const input = byTestId<HTMLInputElement>(field);
  byTestId(form).addEventListener("submit", (event) => {
    event.preventDefault();
    const text = input.value.trim();
    if (!text) return;
    input.value = "";
    notify("");
    action(text).catch((thrown: unknown) => {
      input.value = text + input.value;
      report(thrown);
    });
  });
}

/** Runs `task` one at a time. Requests made during a run share the next one. */
function coalesce(task: () => Promise<void>): () => void {
  let last = Promise.resolve();
  let isQueued = false;
  return () => {
    if (isQueued) return;
    isQueued = true;
    last = last.then(() => {
      isQueued = false;
      return task().catch(report);
    });
  };
}

async function start(name: string): Promise<void> {
  const worker = (): Worker => new Worker(new URL("./chat.worker.ts", import.meta.url), { type: "module" });
  const mls = await openMls({
    endpoint: location.origin,
    allowLoopback: true,
    database: "remuda-chat",
    user: name,
    identity: name,
    worker,
  });
  const me = await mls.self();
  const groups = new Map<string, { info: GroupInfo; messages: MlsMessage[] }>();
  const view = new ChatView(me, (group, installation) =>
    track(group, mls.removeMembers(group, [installation])).catch(report),
  );
  let selected = "";

  const draw = coalesce(async () => {
    await showStatus(mls.topics);
    const current = groups.get(location.hash.slice(1)) ?? [...groups.values()][0];
    if (!current) return;
    const queued = await mls.queued(current.info.group);
    selected = current.info.group;
    view.groups(
      Array.from(groups.values(), ({ info }) => info),
      current.info,
    );
    view.conversation(current.messages, queued);
  });

  /** Resolves when a send is queued, and reports a later refusal. A timeout only means that it still waits. */
  async function track(group: string, queuing: Promise<{ number: bigint }>): Promise<void> {
    const { number } = await queuing;
    draw();
    mls
      .confirmed(group, number)
      .catch((thrown: unknown) => RemudaError.from(thrown).remedy === "retry" || report(thrown))
      .finally(draw);
  }

  onSubmit("compose", "text", (text) => track(selected, mls.send(selected, text)));
  onSubmit("invite", "invitee", (address) => track(selected, mls.addMembers(selected, [address])));
  byTestId("leave").addEventListener("click", () => track(selected, mls.leave(selected)).catch(report));
  byTestId("new-group").addEventListener("click", () =>
    mls.createGroup().then((group) => location.assign(`#${group}`), report),
  );
  byTestId("copy").addEventListener("click", () =>
    navigator.clipboard.writeText(me.installation).then(() => say(byTestId("copy"), "Copied"), report),
  );
  for (const event of ["hashchange", "online", "offline"]) addEventListener(event, draw);
  mls.addEventListener("group", ({ detail: info }) => {
    groups.set(info.group, { info, messages: groups.get(info.group)?.messages ?? [] });
    draw();
  });
  mls.topics.addEventListener("status", draw);
  mls.topics.addEventListener("failure", ({ detail }) => {
    // The conversation shows that state for as long as it lasts.
    if (detail.code === "processor/out-of-step") return;
    if (detail.remedy !== "retry" || detail.code === "processor/failed") notify(detail.meaning);
    draw();
  });
  draw();
  void keepOffline("chat").then((isReady) =>
    document.body.setAttribute("data-offline", isReady ? "ready" : "unsupported"),
  );

  for await (const message of mls.replay()) {
    const info = groups.get(message.group)?.info ?? (await mls.groupInfo(message.group));
    const group = groups.get(message.group) ?? { info, messages: [] };
    // A suspended page misses events.
    if (message.kind === "membership-change") group.info = await mls.groupInfo(message.group);
    groups.set(message.group, group);
    group.messages.push(message);
    draw();
  }
}

const name = new URLSearchParams(location.search).get("name")?.trim();
if (name) start(name).catch(report);
else byTestId("sign-in").hidden = false;
