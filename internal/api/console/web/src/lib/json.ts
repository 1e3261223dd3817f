// JSON that keeps its numbers. JSON.parse turns the id 9007199254740993 into 9007199254740992.

/** A number whose text a JavaScript number would change. */
export class Exact {
  constructor(readonly text: string) {}
  toString() {
    return this.text;
  }
}

export type Scalar = string | number | boolean | Exact;
export type Json = Scalar | null | Json[] | JsonObject;
export interface JsonObject {
  [name: string]: Json;
}

export const isObject = (value: unknown): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Exact);

/** Splits valid JSON into strings, punctuation and other literals. */
export const tokensOf = (text: string): string[] =>
  text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/g) ?? [];

export function literalOf(token: string): Scalar | null {
  const value = JSON.parse(token) as string | number | boolean | null;
  return typeof value === "number" && String(value) !== token ? new Exact(token) : value;
}

/** Throws if the text is not JSON. */
export function parse(text: string): Json {
  JSON.parse(text);
  const tokens = tokensOf(text);
  let at = 0;
  const next = () => tokens[at++] ?? "null";
  const members = (close: string, read: () => void) => {
    if (tokens[at] === close) at++;
    else
      do read();
      while (next() === ",");
  };
  const value = (): Json => {
    const token = next();
    if (token === "[") {
      const list: Json[] = [];
      members("]", () => list.push(value()));
      return list;
    }
    if (token !== "{") return literalOf(token);
    const object: JsonObject = Object.create(null); // a record may have the field __proto__
    members("}", () => {
      const name = JSON.parse(next()) as string;
      at++;
      object[name] = value();
    });
    return object;
  };
  return value();
}

export function tryParse(text: string): Json | undefined {
  try {
    return parse(text);
  } catch {
    return undefined;
  }
}

export function stringify(value: unknown): string {
  if (value instanceof Exact) return value.text;
  if (Array.isArray(value)) return `[${value.map(stringify).join(",")}]`;
  if (!isObject(value)) return JSON.stringify(value ?? null);
  const members = Object.entries(value).filter(([, member]) => member !== undefined);
  return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${stringify(member)}`).join(",")}}`;
}

export const textOf = (value: Json): string => (typeof value === "string" ? value : stringify(value));

/** Returns the leaves of an object by their dotted paths, which are the fields of a search. Arrays stay whole. */
export function flatten(object: JsonObject, prefix = "", into = new Map<string, Json>()): Map<string, Json> {
  for (const [name, value] of Object.entries(object)) {
    if (isObject(value) && Object.keys(value).length > 0) flatten(value, `${prefix}${name}.`, into);
    else into.set(prefix + name, value);
  }
  return into;
}

/** Returns what a search finds in a field, which may be inside arrays. Several values come as an array. */
export function fieldOf(value: Json, path: string): Json | undefined {
  const found: Json[] = [];
  const visit = (at: Json, rest: string) => {
    if (Array.isArray(at)) for (const element of at) visit(element, rest);
    else if (isObject(at))
      for (const [name, member] of Object.entries(at)) {
        if (name === rest) found.push(member);
        else if (rest.startsWith(`${name}.`)) visit(member, rest.slice(name.length + 1));
      }
  };
  visit(value, path);
  return found.length > 1 ? found.flat() : found[0];
}
