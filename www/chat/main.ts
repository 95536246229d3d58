/** A group chat on `remuda/streaming/mls`. `?name=` selects the user, and the fragment selects the group. */
import { type GroupInfo, type MlsMessage, openMls, RemudaError } from "remuda/streaming/mls";
import { byTestId, say } from "../shared/dom.js";
import { keepOffline } from "../shared/offline/keep.js";
import { Drafts } from "./drafts.js";
import { showStatus, showStopped } from "./status.js";
import { ChatView, type UnsentMessage } from "./view.js";

function notify(text: string): void {
  say(byTestId("notice"), text);
  byTestId("notice").hidden = text === "";
}

function report(thrown: unknown): void {
  const { meaning, details } = RemudaError.from(thrown);
  notify(details ? `${meaning} (${details})` : meaning);
}

/** Nothing new appears after this. */
function stop(thrown: unknown): void {
  showStopped();
  report(thrown);
}

const addressedGroup = (): string => location.hash.slice(1);

/** Submits a field's text to the group in the address. The text is put back if `action` fails. */
function onSubmit(form: string, field: string, action: (group: string, text: string) => Promise<void>): Drafts {
  const drafts = new Drafts(byTestId(field));
  byTestId(form).addEventListener("submit", (event) => {
    event.preventDefault();
    const { group, text } = drafts.take();
    if (!text) return;
    // The address changes before its `hashchange` event.
    if (group !== addressedGroup()) return drafts.putBack(group, text);
    notify("");
    action(group, text).catch((thrown: unknown) => {
      drafts.putBack(group, text);
      report(thrown);
    });
  });
  return drafts;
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
  const view = new ChatView(me, {
    remove: (group, installation) =>
      mls
        .removeMembers(group, [installation])
        .then(({ number }) => confirm(group, number))
        .catch(report),
    discard: (group, entry) => discard(group, entry).catch(report).finally(draw),
  });
  const fields = [
    onSubmit("compose", "text", (group, text) => track(group, mls.send(group, text))),
    onSubmit("invite", "invitee", (group, address) => track(group, mls.addMembers(group, [address]))),
  ];
  let hasListedGroups = false;

  /** Shows the group in the address, or none. It never waits, so the page cannot lag behind the address. */
  function drawGroup(): void {
    const [first] = groups.keys();
    if (first && addressedGroup() === "") history.replaceState(null, "", `#${first}`);
    const group = addressedGroup();
    const current = groups.get(group);
    const infos = Array.from(groups.values(), ({ info }) => info);
    for (const field of fields) field.show(group);
    view.groups(infos, current?.info ?? whyNoGroup());
    view.conversation(current?.messages ?? []);
  }

  function whyNoGroup(): string {
    if (!hasListedGroups) return "Opening your groups…";
    if (addressedGroup() === "") return "Create a group, or wait for an invitation";
    return "You are not in the group of this link. Choose another group, or wait for an invitation";
  }

  const draw = coalesce(async () => {
    drawGroup();
    await showStatus(mls.topics);
    const group = groups.get(addressedGroup());
    if (!group) return;
    const outbox = await mls.outbox(group.info.group);
    const unsent = outbox.filter((entry) => entry.kind === "message");
    if (group.info.group === addressedGroup()) view.unsent(group.info, unsent);
  });

  async function discard(group: string, { number, state }: UnsentMessage): Promise<void> {
    if (state === "refused") return mls.dismiss(group, number);
    const isCancelled = await mls.cancel(group, number);
    if (!isCancelled) notify("That message cannot be discarded, because the server may have it already.");
  }

  /** Waits for a queued send, and reports a refusal. A timeout only means that it still waits. */
  async function confirm(group: string, number: bigint): Promise<void> {
    draw();
    await mls.confirmed(group, number).catch((thrown: unknown) => {
      const { code, remedy } = RemudaError.from(thrown);
      if (remedy !== "retry" && code !== "send/cancelled") report(thrown);
    });
    draw();
  }

  /** Resolves when a send is queued. */
  async function track(group: string, queuing: Promise<{ number: bigint }>): Promise<void> {
    const { number } = await queuing;
    void confirm(group, number);
  }

  byTestId("leave").addEventListener("click", () => track(addressedGroup(), mls.leave(addressedGroup())).catch(report));
  byTestId("new-group").addEventListener("click", () =>
    mls.createGroup().then((group) => location.assign(`#${group}`), report),
  );
  byTestId("copy").addEventListener("click", () =>
    navigator.clipboard.writeText(me.installation).then(() => say(byTestId("copy"), "Copied"), report),
  );
  addEventListener("hashchange", drawGroup);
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

  for (const group of await mls.groups()) {
    const info = await mls.groupInfo(group);
    if (!groups.has(group)) groups.set(group, { info, messages: [] });
  }
  hasListedGroups = true;
  draw();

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
if (name) start(name).catch(stop);
else byTestId("sign-in").hidden = false;
