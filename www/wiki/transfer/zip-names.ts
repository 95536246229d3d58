/** Reads the file names in a zip from Windows, which writes them in the code page of its language and does not say which. */
import { decodeAs } from "./encoding.js";

/** The upper halves of the DOS code pages that browsers cannot decode. */
const DOS: Readonly<Record<string, string>> = {
  cp437:
    "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒáíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐" +
    "└┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀αßΓπΣσµτΦΘΩδ∞φε∩≡±≥≤⌠⌡÷≈°∙·√ⁿ²■\u00a0",
  cp850:
    "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐" +
    "└┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u00ad±‗¾¶§÷¸°¨·¹³²■\u00a0",
  cp852:
    "ÇüéâäůćçłëŐőîŹÄĆÉĹĺôöĽľŚśÖÜŤťŁ×čáíóúĄąŽžĘę¬źČş«»░▒▓│┤ÁÂĚŞ╣║╗╝Żż┐" +
    "└┴┬├─┼Ăă╚╔╩╦╠═╬¤đĐĎËďŇÍÎě┘┌█▄ŢŮ▀ÓßÔŃńňŠšŔÚŕŰýÝţ´\u00ad˝˛ˇ˘§÷¸°¨˙űŘř■\u00a0",
  cp857:
    "ÇüéâäàåçêëèïîıÄÅÉæÆôöòûùİÖÜø£ØŞşáíóúñÑĞğ¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐" +
    "└┴┬├─┼ãÃ╚╔╩╦╠═╬¤ºªÊËÈ\ufffdÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµ\ufffd×ÚÛÙìÿ¯´\u00ad±\ufffd¾¶§÷¸°¨·¹³²■\u00a0",
  cp775:
    "ĆüéāäģåćłēŖŗīŹÄÅÉæÆōöĢ¢ŚśÖÜø£Ø×¤ĀĪóŻżź”¦©®¬½¼Ł«»░▒▓│┤ĄČĘĖ╣║╗╝ĮŠ┐" +
    "└┴┬├─┼ŲŪ╚╔╩╦╠═╬Žąčęėįšųūž┘┌█▄▌▐▀ÓßŌŃõÕµńĶķĻļņĒŅ’\u00ad±“¾¶§÷„°∙·¹³²■\u00a0",
  cp737:
    "ΑΒΓΔΕΖΗΘΙΚΛΜΝΞΟΠΡΣΤΥΦΧΨΩαβγδεζηθικλμνξοπρσςτυφχψ░▒▓│┤╡╢╖╕╣║╗╝╜╛┐" +
    "└┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀ωάέήϊίόύϋώΆΈΉΊΌΎΏ±≥≤ΪΫ÷≈°∙·√ⁿ²■\u00a0",
};

/** The letters outside ASCII of each language that is written in Latin script. */
const ALPHABETS = [
  "äöüßé",
  "àâçéèêëîïôùûœ",
  "áéíñóúüºª",
  "áàâãçéêíóôõúºª",
  "àèéìòù",
  "åäöé",
  "æøåé",
  "áðéíóúýþæö",
  "éèëïöü",
  "àçèéíïòóúü",
  "ąćęłńóśźż",
  "áčďéěíňóřšťúůýž",
  "áäčďéíĺľňóôŕšťúýž",
  "áéíóöőúüű",
  "čćđšž",
  "ăâîşţ",
  "çğıöşüâi\u0307",
  "ąčęėįšųūž",
  "āčēģīķļņšūž",
  "äöõüšž",
];
/** Russian letters by falling frequency. */
const CYRILLIC = "оеаинтсрвлкмдпуяыьгзбчйхжшюцщэфіїєёъ";
const PUNCTUATION = /[\xa0§©«®°±²³µ·»×–—‘’“”„…€№™、。・（）「」【】ー]/;

/** For each multi-byte encoding, the cost of a character by its two bytes. Each standard puts frequent characters together. */
const WIDE: Readonly<Record<string, (lead: number, trail: number) => number>> = {
  shift_jis: (lead) => (lead === 0x82 || lead === 0x83 ? 7 : lead >= 0x88 && lead <= 0x98 ? 11.5 : RARE),
  gb18030: (lead, trail) => (lead >= 0xb0 && lead <= 0xd7 && trail > 0xa0 ? 11 : RARE),
  "euc-kr": (lead, trail) => (lead >= 0xb0 && lead <= 0xc8 && trail > 0xa0 ? 10.5 : RARE),
  big5: (lead) => (lead >= 0xa4 && lead <= 0xc6 ? 12 : RARE),
};

/** The candidates, with the languages whose Windows uses each. Earlier ones win a tie. */
const CODE_PAGES: Readonly<Record<string, string>> = {
  cp850: "de fr es pt it nl da nb sv fi is ca",
  cp437: "",
  ibm866: "ru uk be bg",
  cp852: "pl cs sk hu sl hr ro",
  shift_jis: "ja",
  gb18030: "zh-cn",
  "euc-kr": "ko",
  big5: "zh-tw zh-hk",
  cp857: "tr",
  cp775: "lt lv et",
  cp737: "el",
  "windows-1252": "",
  "windows-1251": "",
  "windows-1250": "",
};

/** Costs are roughly the bits needed to spell a name: the likeliest reading is the cheapest. */
const RARE = 24;
const ASCII = 4.5;
const ACCENTED = 6;
const ODD_NEIGHBOUR = 8;
const MENTIONED = 60;
const OWN_LANGUAGE = 4;
const SAMPLE_NAMES = 200;

/** Null if the bytes are not valid in the code page. */
export function decodeName(codePage: string, bytes: Uint8Array): string | null {
  const upper = DOS[codePage];
  return upper
    ? Array.from(bytes, (byte) => upper[byte - 0x80] ?? String.fromCharCode(byte)).join("")
    : decodeAs(codePage, bytes);
}

function wideCost(codePage: string, bytes: Uint8Array): number {
  let cost = 0;
  for (let at = 0; at < bytes.length; at++) {
    const lead = bytes[at] ?? 0;
    const isHalfWidth = codePage === "shift_jis" && lead > 0xa0 && lead < 0xe0;
    if (lead < 0x80 || isHalfWidth) cost += isHalfWidth ? RARE / 2 : ASCII;
    else if (PUNCTUATION.test(decodeAs(codePage, bytes.subarray(at, ++at + 1)) ?? "")) cost += ACCENTED * 1.5;
    else cost += WIDE[codePage]?.(lead, bytes[at] ?? 0) ?? RARE;
  }
  return cost;
}

function narrowCost(name: string): number {
  const signs = [...name.toLowerCase()];
  const costOf = (sign: string, alphabet: string): number => {
    if (sign < "\x80") return ASCII;
    if (CYRILLIC.includes(sign)) return 3.5 + CYRILLIC.indexOf(sign) / 9;
    if (/[ά-ώ]/.test(sign)) return 5.2;
    return alphabet.includes(sign) ? ACCENTED : PUNCTUATION.test(sign) ? ACCENTED * 2 : RARE;
  };
  return Math.min(...ALPHABETS.map((alphabet) => signs.reduce((sum, sign) => sum + costOf(sign, alphabet), 0)));
}

/** Places where words change their script or case, or have several accents in a row. */
const ODD =
  /(?=\p{sc=Latin}[^\P{L}\p{sc=Latin}]|[^\P{L}\p{sc=Latin}]\p{sc=Latin}|\p{Ll}\p{Lu}|\p{Lu}{2}\p{Ll}|[À-ž]{3})/gu;

/** `text` is a sample of the zip's pages. Their links and titles often spell the names. */
export function guessCodePage(names: Uint8Array[], text: string, language: string): string {
  const costs = Object.entries(CODE_PAGES).map(([codePage, languages], rank) => {
    const isOwn = languages.split(" ").some((tag) => tag && `${language.toLowerCase()}-`.startsWith(`${tag}-`));
    let cost = rank / 100 + (codePage.startsWith("windows") ? OWN_LANGUAGE : 0) - (isOwn ? OWN_LANGUAGE : 0);
    const words = new Set<string>();
    for (const bytes of names.slice(0, SAMPLE_NAMES)) {
      const name = decodeName(codePage, bytes);
      if (name === null) return { codePage, cost: Infinity };
      cost +=
        (codePage in WIDE ? wideCost(codePage, bytes) : narrowCost(name)) +
        (name.match(ODD)?.length ?? 0) * ODD_NEIGHBOUR;
      for (const word of name.match(/[\p{L}\p{N}]{2,}/gu) ?? []) if (/[^ -~]/.test(word)) words.add(word);
    }
    return { codePage, cost: cost - [...words].filter((word) => text.includes(word)).length * MENTIONED };
  });
  return costs.reduce((best, next) => (next.cost < best.cost ? next : best)).codePage;
}
