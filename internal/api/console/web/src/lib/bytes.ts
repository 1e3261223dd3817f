import type { Base64 } from "../api/types";

export function fromBase64(text: Base64): Uint8Array {
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

export function toBase64(bytes: Uint8Array): Base64 {
  let binary = "";
  for (let i = 0; i < bytes.length; i += 8192) binary += String.fromCharCode(...bytes.subarray(i, i + 8192));
  return btoa(binary);
}

export const encodeText = (text: string): Base64 => toBase64(new TextEncoder().encode(text));

/** Returns undefined if the bytes are not UTF-8. If they are cut, they may end inside a character. */
export function decodeText(bytes: Uint8Array, cut = false): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes, { stream: cut });
  } catch {
    return undefined;
  }
}

/** Small integers and Protobuf are often valid UTF-8, but nothing that a page can show. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
export const isPrintable = (text: string) => !/[\x00-\x08\x0e-\x1a]/.test(text);

export const toHex = (bytes: Uint8Array, between = "") =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(between);

export function fromHex(text: string): Uint8Array {
  const digits = text.replace(/^0x|\s/g, "");
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits))
    throw new Error("Hex needs two digits, 0-9 or a-f, for each byte");
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

/** A key or header as the search API has it: text, or 0x and hex digits. */
export function keyText(data: Base64): string {
  const bytes = fromBase64(data);
  return decodeText(bytes) ?? `0x${toHex(bytes)}`;
}

export const shownKey = (key: string) => (isPrintable(key) ? key : `0x${toHex(new TextEncoder().encode(key))}`);

export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16);
    const ascii = Array.from(line, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : "."));
    lines.push(`${at.toString(16).padStart(8, "0")}  ${toHex(line, " ").padEnd(47)}  ${ascii.join("")}`);
  }
  return lines.join("\n");
}
