/** The auditor as one file. It leaves out the parts that need a web server. */
import { chip } from "../shared/source-view.js";
import "./page.js";

for (const part of document.querySelectorAll<HTMLElement>("[data-hosted]")) part.hidden = true;
chip("offline", "ready", "good", "needs no network");
