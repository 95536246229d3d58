/** Runs the blocks of the package's documentation: a test names a story, and is told which of them ran to their end. */
import { auditing } from "./documented/auditing.js";
import { documents } from "./documented/documents.js";
import { Reader } from "./documented/reader.js";
import { sources } from "./documented/sources.js";
import { streams } from "./documented/streams.js";

const stories = {
  auditing,
  ...streams,
  ...sources,
  ...documents,
};

export type Story = keyof typeof stories;
export type Tell = typeof tell;

async function tell(story: Story): Promise<string[]> {
  const reader = await Reader.start();
  await stories[story](reader);
  await reader.end();
  return reader.ran;
}

Object.assign(globalThis, { tell });
