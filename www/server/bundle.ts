/** The server's work on the content of pages. The build bundles it, because it shares TypeScript with the page. */
export { backUp } from "./backup.js";
export { Documents } from "./documents.js";
