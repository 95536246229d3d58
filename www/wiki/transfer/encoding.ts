/** Turns the bytes of a text file into text. */
import { analyse } from "chardet";

/** The legacy encodings that a person can choose from. */
export const ENCODINGS: Readonly<Record<string, string>> = {
  "windows-1252": "Western European",
  "windows-1250": "Central European",
  "iso-8859-2": "Central European",
  "windows-1251": "Cyrillic",
  "koi8-r": "Cyrillic",
  ibm866: "Cyrillic",
  "iso-8859-5": "Cyrillic",
  shift_jis: "Japanese",
  "euc-jp": "Japanese",
  gb18030: "Simplified Chinese",
  big5: "Traditional Chinese",
  "euc-kr": "Korean",
  "windows-1253": "Greek",
  "windows-1254": "Turkish",
  "windows-1255": "Hebrew",
  "windows-1256": "Arabic",
  "windows-1257": "Baltic",
  "windows-1258": "Vietnamese",
  "windows-874": "Thai",
  macintosh: "Western European, Mac",
};

/** Browsers read each of these names as its Windows superset. */
const SUPERSETS: Readonly<Record<string, string>> = {
  "iso-8859-1": "windows-1252",
  "iso-8859-7": "windows-1253",
  "iso-8859-9": "windows-1254",
  "iso-8859-8": "windows-1255",
};
const SAMPLE_BYTES = 16_384;
/** The detector scores from 0 to 100. A guess counts only with this score, and this far ahead of other readings. */
const MIN_SCORE = 30;
const MIN_LEAD = 15;
/** Fewer bytes outside ASCII fit several encodings by chance. */
const MIN_EVIDENCE = 20;
/** Signs and letters that have the same bytes in the Western and the Central European code page. */
const COMMON_LATIN = /^[\0-\x7f€‚„…‘’“”•–—™\xa0§©«®°±µ·»ÁÂÄÇÉËÍÎÓÔÖ×ÚÜßáâäçéëíîóôö÷úü]*$/;

/** Null if the bytes are not valid in the encoding. */
export function decodeAs(encoding: string, bytes: Uint8Array): string | null {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

function unicodeForm(bytes: Uint8Array): string {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second)) return "utf-16be";
  return "utf-8";
}

/** Null unless the bytes are UTF-8 or UTF-16. */
export const decodeUnicode = (bytes: Uint8Array): string | null => decodeAs(unicodeForm(bytes), bytes);

/** The most likely legacy encoding. Ask a person unless `isSure`. */
export function guessEncoding(bytes: Uint8Array): { encoding: string; isSure: boolean } {
  const western = decodeAs("windows-1252", bytes) ?? "";
  if (western && COMMON_LATIN.test(western) && !/[^\0-\x7f]{3}/.test(western) && /[a-z]{3}/.test(western))
    return { encoding: "windows-1252", isSure: true };
  const sample = foreignLines(bytes);
  const [best, ...others] = analyse(sample).flatMap(({ name, confidence }) => {
    const encoding = SUPERSETS[name.toLowerCase()] ?? name.toLowerCase();
    const text = encoding in ENCODINGS ? decodeAs(encoding, bytes) : null;
    return text === null || /[\x80-\x9f]/.test(text) ? [] : [{ encoding, confidence, text }];
  });
  if (!best) return { encoding: "windows-1252", isSure: false };
  const rival = others.find(({ text }) => text !== best.text)?.confidence ?? 0;
  const hasEvidence = sample.filter((byte) => byte > 0x7f).length >= MIN_EVIDENCE;
  const isSure = hasEvidence && best.confidence >= MIN_SCORE && best.confidence - rival >= MIN_LEAD;
  return { encoding: best.encoding, isSure };
}

/** The first lines that are not plain ASCII. Code and addresses would make any text look English. */
export function foreignLines(bytes: Uint8Array): Uint8Array {
  const sample = new Uint8Array(SAMPLE_BYTES);
  let length = 0;
  for (let from = 0; from < bytes.length && length < SAMPLE_BYTES; ) {
    const end = bytes.indexOf(0x0a, from) + 1 || bytes.length;
    const line = bytes.subarray(from, Math.min(end, from + SAMPLE_BYTES - length));
    if (line.some((byte) => byte > 0x7f)) {
      sample.set(line, length);
      length += line.length;
    }
    from = end;
  }
  return sample.subarray(0, length);
}
