export { readWasm as compileWasm } from "../../node/files.js";
