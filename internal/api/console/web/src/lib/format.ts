const grouped = new Intl.NumberFormat("en-US");
const short = new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });

/** Stands for a figure that is not known, as opposed to 0. */
export const unknown = "—";

export const count = (n: number | null | undefined) => (n == null ? unknown : grouped.format(n));
export const compact = (n: number) => short.format(n);
export const plural = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
export const sentence = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);
export const label = (constant: string) => sentence(constant.toLowerCase().replaceAll("_", " "));
/** Spells out the characters that change the direction of text, with which a record could disguise itself. */
export const neutral = (text: string) =>
  text.replace(
    /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g,
    (c) => `⟨U+${c.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}⟩`,
  );

const invisible = /[\p{C}\p{Default_Ignorable_Code_Point}]|(?! )\p{Z}/gu;
/** Shows a name or a principal. Where it could be taken for another, it is in quotes, with its spaces and hidden characters visible. */
export const exact = (name: string) => {
  const spelled = name.replace(
    invisible,
    (c) => `⟨U+${c.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}⟩`,
  );
  return spelled !== name || /^[ "]| $|: | {2}/.test(name) ? `"${spelled.replaceAll(" ", "␣")}"` : name;
};

export const clip = (text: string, most: number) => neutral(text.length > most ? `${text.slice(0, most)}…` : text);

export function bytes(n: number | null | undefined): string {
  if (n == null) return unknown;
  const power = Math.min(Math.floor(Math.log2(Math.max(n, 1)) / 10), 5);
  const value = n / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 100 ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
}

export const units = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 };

export function duration(ms: number): string {
  const [name, size] = Object.entries(units).find(([, size]) => ms >= size) ?? ["ms", 1];
  return `${Number((ms / size).toFixed(1))} ${name === "m" ? "min" : name}`;
}

/** Local time as 2026-01-31 12:00:00.123. A producer may set any timestamp, also one that no Date holds. */
export function dateTime(ms: number): string {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * units.m);
  return Number.isNaN(local.getTime()) ? String(ms) : local.toISOString().replace("T", " ").replace("Z", "");
}

export const toSecond = (ms: number) => dateTime(ms).slice(0, 19);
export const inputTime = (ms: number) => toSecond(ms).replace(" ", "T");
export const isoTime = (ms: number) => new Date(ms).toJSON() ?? String(ms);

/** The part of a time that tells the ticks of an axis apart. */
export function tick(ms: number, span: number): string {
  const text = dateTime(ms);
  if (span > 10 * units.d) return text.slice(0, 10);
  if (span > units.d) return text.slice(5, 16);
  return text.slice(11, span > 10 * units.m ? 16 : span > 10 * units.s ? 19 : 23);
}

/** One argument of a POSIX shell. */
export const shellWord = (text: string) =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
