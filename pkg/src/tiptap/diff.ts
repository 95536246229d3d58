/** The build bundles this file, so that the package does not depend on `diff`. */
export { diffArrays } from "diff";
