/** Records a provider for a while, or watches it until it is stopped. */
import type { WatchEvent, WatchOptions } from "remuda/monitor";
import { byTestId, element, say } from "../shared/dom.js";
import type { Opened } from "./audit-view.js";
import type { NamedFile } from "./files.js";
import { field, onSubmit, trustRoot } from "./forms.js";
import { notice, reason, reportFailure } from "./notice.js";
import { StoredWatch } from "./recordings.js";
import { counted, type VerdictWords } from "./words.js";

const LOG_LINES = 100;
const SEGMENT_MS = 30_000;
const STALL_MS = 10_000;

type Open = (opened: Opened) => Promise<void>;

function scope(): Pick<WatchOptions, "lanes" | "group"> {
  const [source, lanes] = [field("record-source"), field("record-lanes")];
  if (source === "group" || source === "dead-letters") {
    return {
      group: { lane: lanes ?? "00".repeat(32), group: field("record-group") ?? "", deadLetters: source !== "group" },
    };
  }
  return { lanes: lanes?.split(",") ?? (source === "listed" ? source : undefined) };
}

const address = (): string => field("record-node")?.replace(/\/+$/, "") ?? "";
const storedWatch = (): StoredWatch => new StoredWatch([address(), scope()]);

function log(event: WatchEvent): void {
  const list = byTestId("watch-log");
  list.prepend(
    element(
      "li",
      { "data-type": event.type },
      element("time", {}, new Date().toLocaleTimeString()),
      ` ${event.message}`,
    ),
  );
  list.children[LOG_LINES]?.remove();
}

async function record(open: Open, signal: AbortSignal): Promise<void> {
  const [url, seconds] = [address(), Number(field("record-seconds"))];
  const stored = seconds ? undefined : storedWatch();
  const files: NamedFile[] = [];
  const remarks = new Map<string, string>();
  let fault: VerdictWords | undefined;
  let count = 0;
  const onEvent = async (event: WatchEvent): Promise<void> => {
    const bytes = "file" in event ? event.file : "position" in event && event.position;
    if (bytes) {
      const [name, blob] = [
        `${new Date().toISOString().replace(/[-:.]/g, "")}-${++count}-${event.type}.audit`,
        new Blob([bytes]),
      ];
      if (stored) await stored.set(name, blob);
      else files.push({ name, blob });
    }
    if (event.type === "recovered") fault = undefined;
    if (event.type === "gap" || event.type === "stall") remarks.set(event.type, event.message);
    if ("position" in event) {
      const title =
        event.type === "rollback" ? "The provider rolled back its history" : "The provider failed a live check";
      fault = {
        tone: "bad",
        title,
        lead: `${event.message} (${event.code}) This browser saw it, but the recording cannot prove it to others.`,
      };
    }
    log(event);
  };
  say(byTestId("watch-title"), seconds ? `Recording ${url} for ${counted(seconds, "second")}` : `Watching ${url}`);
  const options: WatchOptions = {
    ...scope(),
    ...(stored ? { state: stored, segmentMs: SEGMENT_MS } : { durationMs: seconds * 1000, segmentMs: Infinity }),
    token: field("record-token"),
    grant: field("record-grant"),
    key: field("record-key"),
    endpoint: field("record-endpoint"),
    trust: trustRoot(),
    stallMs: STALL_MS,
    onEvent,
    onProgress: (records) => say(byTestId("watch-count"), `${counted(records, "record")} checked so far.`),
    signal,
  };
  try {
    const { watch } = await import("remuda/monitor");
    await (stored ? stored.exclusively(() => watch(url, options)) : watch(url, options));
  } catch (thrown) {
    if (count === 0)
      return notice(`Nothing was recorded from ${url}: ${signal.aborted ? "it was stopped" : reason(thrown)}`);
    remarks.set("error", `The recording ended early: ${reason(thrown)}`);
  }
  byTestId("watch").hidden = true;
  await open({ files: (await stored?.files()) ?? files, isRecorded: true, fault });
  if (remarks.size > 0) notice([...remarks.values()].join(" "));
}

export function setUpWatching(open: Open): void {
  const [start, panel] = [byTestId<HTMLButtonElement>("record-start"), byTestId("watch")];
  let end = new AbortController();
  byTestId<HTMLInputElement>("record-node").value = new URL(location.href).searchParams.get("node") ?? location.origin;
  byTestId("record-seconds").addEventListener("change", () => {
    const isWatch = field("record-seconds") === "0";
    byTestId("stored").hidden = !isWatch;
    say(start, isWatch ? "Watch" : "Record and audit");
    // The list of lanes changes over time, and a stored position is for one set of lanes.
    const source = byTestId<HTMLSelectElement>("record-source");
    if (isWatch && source.value === "listed") source.value = "all";
  });
  byTestId("watch-stop").addEventListener("click", () => end.abort());
  byTestId("stored-open").addEventListener("click", () => {
    storedWatch()
      .files()
      .then((files) => open({ files, isRecorded: true }))
      .catch(reportFailure("The stored watch was not opened"));
  });
  byTestId("stored-delete").addEventListener("click", () => {
    if (!confirm(`Delete the position and recording that this browser stores for ${address()}?`)) return;
    storedWatch()
      .delete()
      .then(
        (existed) =>
          notice(existed ? "The stored watch was deleted." : "Nothing is stored for this address and these lanes."),
        reportFailure("Nothing was deleted"),
      );
  });
  onSubmit("record", async () => {
    end = new AbortController();
    notice(null);
    for (const id of ["watch-log", "watch-count"]) byTestId(id).replaceChildren();
    [start.disabled, panel.hidden] = [true, false];
    byTestId("watch-stop").focus();
    await record(open, end.signal).catch(reportFailure("The recording was not opened"));
    [start.disabled, panel.hidden] = [false, true];
  });
}
