import { expect, test } from "vitest";
import root from "../../package.json";
import pkg from "../package.json";

// npm installs the repository's root package from git, so it must mirror the real one.
test.each([
  "name",
  "version",
  "bin",
  "exports",
  "sideEffects",
  "dependencies",
  "peerDependencies",
  "peerDependenciesMeta",
])("the root package.json has the package's %s, with paths under ./pkg", (field) =>
  expect(root[field]).toEqual(
    JSON.parse(JSON.stringify(pkg[field]).replace(/"\.\/(dist|bin|generated)\//g, '"./pkg/$1/')),
  ),
);
