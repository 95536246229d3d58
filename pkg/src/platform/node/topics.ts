export { openInNode as openInWorker } from "../../streaming/node/open.js";
