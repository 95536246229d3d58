/** The auditor on a web server. It also records providers, has samples, and takes the wiki's requests. */
import { type AuditRequest, takeAuditRequest } from "../shared/audit-request.js";
import { byTestId, element } from "../shared/dom.js";
import { onEvidence } from "../shared/evidence-request.js";
import { keepOffline } from "../shared/offline/keep.js";
import { chip } from "../shared/source-view.js";
import { exportSamplesView } from "./export-samples.js";
import { reportFailure } from "./notice.js";
import { open } from "./page.js";
import { keysOfSample } from "./sample-keys.js";
import { loadSamples, openSample, type Sample, samplesView } from "./samples.js";
import { setUpWatching } from "./watching.js";
import { exportWiki } from "./wiki-export.js";
import { auditWikiHistory } from "./wiki-history.js";

function tryOut(sample: Sample): void {
  openSample(sample).then(
    (blob) => open({ files: [{ name: sample.title, blob }], ...keysOfSample(sample.file) }),
    reportFailure("The sample did not load"),
  );
}

function setTrustRoot(request: Pick<AuditRequest, "providerKey" | "authority" | "streamId" | "context">): void {
  const values = {
    "trust-key": request.providerKey,
    "trust-authority": request.authority,
    "trust-stream": request.streamId,
    "trust-chain": request.context,
  };
  for (const [id, value] of Object.entries(values)) byTestId<HTMLInputElement>(id).value = value;
  byTestId<HTMLFormElement>("trust-form").requestSubmit();
}

/** The team wiki opens this page with its access endpoint and its trust root. */
function startRequestedAudit(): void {
  const request = takeAuditRequest();
  if (!request) return;
  setTrustRoot(request);
  void (request.exported ? exportWiki : auditWikiHistory)(request, open);
}

// The stand-alone file has no other page to link to.
const home = element("nav", { class: "demos", "aria-label": "Site" }, element("a", { href: "./" }, "Start page"));
document.querySelector(".brand")?.after(home);
setUpWatching(open);
startRequestedAudit();
onEvidence((request) => {
  setTrustRoot(request);
  void open({ files: [{ name: "evidence.audit", blob: new Blob([request.evidence]) }] });
});
loadSamples().then(
  (samples) => byTestId("samples").replaceChildren(samplesView(samples, tryOut, exportSamplesView(open))),
  () =>
    byTestId("samples").replaceChildren(
      element("p", { class: "fine" }, "The samples cannot be reached. You can still open your own files."),
    ),
);
void keepOffline().then((isKept) =>
  isKept
    ? chip("offline", "ready", "good", "works offline")
    : chip("offline", "unsupported", "wait", "needs the network"),
);
