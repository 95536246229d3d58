export { serveInThread as serve } from "../../streaming/node/serve.js";
