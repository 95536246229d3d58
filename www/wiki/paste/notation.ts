/** Keeps the meaning of pasted text that relies on position or on a font: powers, indices, formulas and Greek letters. */

const LATIN = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ£³±´¹»¥®¬¸°";
/** The signs that the Symbol font draws for `LATIN`. */
const SYMBOL = "αβχδεφγηιϕκλμνοπθρστυϖωξψζΑΒΧΔΕΦΓΗΙϑΚΛΜΝΟΠΘΡΣΤΥςΩΞΨΖ≤≥±×≠≈∞→←÷°";
/** Word also writes that font's characters at this offset, in the private use area. */
const PRIVATE = 0xf000;

function wrap(tag: "sup" | "sub", ...content: (Node | string)[]): HTMLElement {
  const wrapper = document.createElement(tag);
  wrapper.append(...content);
  return wrapper;
}

/** Above zero for raised text, and below zero for lowered text. */
function riseOf(style: string): number {
  const [, align = ""] = /(?:vertical-align|mso-text-raise|font-variant-position)\s*:\s*([^;\s]+)/i.exec(style) ?? [];
  const [, side, offset = ""] =
    (/position\s*:\s*relative/i.test(style) && /(?:^|[;\s])(top|bottom)\s*:\s*(-?[\d.]+)(?:pt|em)/i.exec(style)) || [];
  if (/^(super|sub)$/i.test(align)) return /super/i.test(align) ? 1 : -1;
  if (/^-?[\d.]+(pt|em|%)$/.test(align)) return Number.parseFloat(align);
  return side ? Number(offset) * (side === "top" ? -1 : 1) : 0;
}

/** Writes MathML on one line. */
function linear(node: Element): (Node | string)[] {
  const parts = [...node.children].map(linear);
  const [first = [], second = [], third = []] = parts;
  const grouped = (part: (Node | string)[]) => (part.length > 1 ? ["(", ...part, ")"] : part);
  switch (node.localName) {
    case "msup":
    case "mover":
      return [...first, wrap("sup", ...second)];
    case "msub":
    case "munder":
      return [...first, wrap("sub", ...second)];
    case "msubsup":
    case "munderover":
      return [...first, wrap("sub", ...second), wrap("sup", ...third)];
    case "mfrac":
      return ["(", ...grouped(first), "/", ...grouped(second), ")"];
    case "msqrt":
      return ["√", ...grouped(parts.flat())];
    case "mroot":
      return [wrap("sup", ...second), "√", ...grouped(first)];
    case "mtr":
    case "mtable":
      return ["[", ...parts.flatMap((part, at) => (at > 0 ? [", ", ...part] : part)), "]"];
    case "semantics":
      return first;
    default:
      return parts.length > 0 ? parts.flat() : [node.textContent.trim()];
  }
}

function fromSymbolFont(element: Element): void {
  for (const text of element.childNodes) {
    if (text.nodeType !== Node.TEXT_NODE) continue;
    text.nodeValue = (text.nodeValue ?? "").replace(/./gs, (sign) => {
      const plain = sign >= "\uf020" && sign <= "\uf0ff" ? String.fromCharCode(sign.charCodeAt(0) - PRIVATE) : sign;
      return SYMBOL[LATIN.indexOf(plain)] ?? (plain < "\x7f" ? plain : sign);
    });
  }
}

export function keepNotation(root: ParentNode): void {
  // KaTeX draws each formula a second time, beside its MathML.
  for (const drawing of root.querySelectorAll(".katex-mathml + .katex-html")) drawing.remove();
  for (const formula of root.querySelectorAll("math")) formula.replaceWith(...linear(formula));
  for (const span of root.querySelectorAll("span[style], font")) {
    const style = span.getAttribute("style") ?? "";
    if (/(^|[;\s])font-family\s*:\s*["']?Symbol["']?\s*(;|$)/i.test(style) || span.getAttribute("face") === "Symbol") {
      for (const part of [span, ...span.querySelectorAll(":not([style*=font-family])")]) fromSymbolFont(part);
    }
    const rise = riseOf(style);
    if (rise && !span.closest("sup, sub") && !span.querySelector("sup, sub"))
      span.append(wrap(rise > 0 ? "sup" : "sub", ...span.childNodes));
  }
}
