// Explains why a query found nothing, for mistakes that are valid syntax.
import { isNumeric } from "./fields";

export interface Hint {
  text: string;
  /** What the user probably meant. */
  query?: string;
}

/** Applies change to the parts of a query that are not in quotes. */
const outsidePhrases = (query: string, change: (part: string) => string) =>
  query
    .split(/("(?:\\.|[^"\\])*"?)/)
    .map((part, at) => (at % 2 ? part : change(part)))
    .join("");

/** unknown lists the fields that the query names and the index lacks. */
export function hintOf(typed: string, types: Map<string, string>, unknown: string[]): Hint | undefined {
  const query = typed.trim();
  const rewrite = (text: string, change: (part: string) => string) => {
    const changed = outsidePhrases(query, change);
    return changed === query ? undefined : { text, query: changed };
  };
  const comparison = (all: string, name: string, operator: string) => {
    if (!types.has(name)) return all;
    return operator === "!=" ? `-${name}:` : `${name}:${operator.startsWith("=") ? "" : operator}`;
  };
  const key = () =>
    unknown.includes("key")
      ? rewrite("A record's key is the field _key.", (part) => part.replace(/(^|[\s(+-])key:/g, "$1_key:"))
      : undefined;
  const header = () =>
    unknown.some((name) => /^_?headers?\./.test(name) && !name.startsWith("_header."))
      ? rewrite("A header is the field _header.NAME.", (part) => part.replace(/(^|[\s(+-])_?headers?\./g, "$1_header."))
      : undefined;
  const number = () => {
    for (const [, name = "", value = ""] of query.matchAll(/([\w.@]+):[<>=]*([^\s()[{"*/]+)/g)) {
      if (isNumeric(types.get(name)) && Number.isNaN(Number(value.replace(/^\\/, ""))))
        return { text: `The field ${name} holds numbers, and ${value} is not a number.` };
    }
    return undefined;
  };
  return (
    rewrite("Put a colon between a field and its value, without spaces.", (part) =>
      part.replace(/([\w.@]+)\s*(==?|!=|[<>]=?)\s*/g, comparison),
    ) ??
    rewrite("AND, OR and NOT are operators only in capitals. In lowercase they are words to find.", (part) =>
      part.replace(/(?<=\s)(and|or)(?=\s)|(?<=^|[\s(])not(?=\s)/g, (word) => word.toUpperCase()),
    ) ??
    key() ??
    header() ??
    number()
  );
}

/** Reports whether a query has a bound such as 2027-01-05T10:00, which differs from the same time on the screen. */
export const hasTimeInUtc = (query: string) =>
  new Date().getTimezoneOffset() !== 0 &&
  /(?:[[{<>=]|\bTO )"?\d{4}-\d\d-\d\d(?:[T ]\d[\d:.\\]*)?(?:["\]})]| (?!\d)|$)/.test(query);
