/** The image formats that a page shows. */

/** A larger image is an attachment. */
export const MAX_IMAGE_BYTES = 30 << 20;

const TYPES = new Map(
  Object.entries({
    png: "image/png",
    jpg: "image/jpeg",
    jpeg: "image/jpeg",
    gif: "image/gif",
    webp: "image/webp",
    avif: "image/avif",
    bmp: "image/bmp",
    ico: "image/x-icon",
    svg: "image/svg+xml",
  }),
);

export const imageType = (path: string): string | undefined => TYPES.get(path.replace(/^.*\./s, "").toLowerCase());

export const imageExtension = (type: string): string | undefined => [...TYPES].find(([, known]) => known === type)?.[0];
