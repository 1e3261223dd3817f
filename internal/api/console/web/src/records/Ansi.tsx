import type { ComponentChildren } from "preact";

// biome-ignore lint/suspicious/noControlCharactersInRegex: these sequences begin with the escape character
const sequence = /\x1b\[([0-?]*)([@-~])/;

/** A longer text is shown without colors, so that the page stays quick. */
const maxParts = 6000;

interface Style {
  color?: number;
  bold?: boolean;
}

function styled(style: Style, parameters: string): Style {
  let { color, bold } = style;
  const codes = parameters.split(";").map(Number);
  for (let at = 0; at < codes.length; at++) {
    const code = codes[at] ?? 0;
    if (code === 0 || code === 39) color = undefined;
    if (code === 0 || code === 1 || code === 22) bold = code === 1;
    if ((code >= 30 && code <= 37) || (code >= 90 && code <= 97)) color = code % 10;
    if (code === 38) color = codes[at + 1] === 5 && (codes[at + 2] ?? 16) < 16 ? (codes[at + 2] ?? 0) % 8 : undefined;
    if (code === 38 || code === 48) at += codes[at + 1] === 5 ? 2 : 4;
  }
  return { color, bold };
}

/** Shows the colors of terminal output. Backgrounds and hidden text are not applied, so all text stays readable. */
export function Ansi({ text, each }: { text: string; each?: (part: string) => ComponentChildren }) {
  const parts = text.split(sequence);
  if (parts.length === 1 || parts.length > maxParts) return <>{each ? each(text) : text}</>;
  const spans: ComponentChildren[] = [];
  let style: Style = {};
  for (let at = 0; at < parts.length; at += 3) {
    const part = parts[at] ?? "";
    spans.push(
      <span class={`ansi-${style.color ?? "none"} ${style.bold ? "ansi-bold" : ""}`}>{each ? each(part) : part}</span>,
    );
    if (parts[at + 2] === "m") style = styled(style, parts[at + 1] ?? "");
  }
  return <>{spans}</>;
}
