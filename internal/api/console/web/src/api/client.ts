import { parse, stringify } from "../lib/json";
import { store } from "../lib/store";

export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly body = "",
  ) {
    super(message);
  }
}

/** Reports whether the same request would fail again: it is invalid, too large or not authorized. */
export const isPermanent = (error: Error) => error instanceof ApiError && [400, 401, 403, 413].includes(error.status);

/** Why the user has to sign in again; empty while the session lasts. */
export const sessionEnded = store("");

interface Failure {
  error?: string | { reason: string; root_cause?: { reason: string }[] };
  session_ended?: boolean;
  /** The schema registry has this instead of error. */
  message?: string;
}

interface CallOptions {
  body?: unknown;
  signal?: AbortSignal;
  headers?: Record<string, string>;
  /** The response has user data, whose numbers must stay as they are. */
  exact?: boolean;
}

export async function call<T>(method: string, path: string, options: CallOptions = {}): Promise<T> {
  const response = await fetch(`/console/api/${path}`, {
    method,
    signal: options.signal,
    headers: { "Content-Type": "application/json", ...options.headers },
    body: options.body === undefined ? undefined : stringify(options.body),
  }).catch(() => {
    throw new ApiError(0, "The node does not respond. Check that it is running, or open the console of another node");
  });
  const text = await response.text();
  if (response.ok) return (options.exact ? parse(text) : JSON.parse(text)) as T;
  const { error, message, session_ended }: Failure = text.startsWith("{") ? JSON.parse(text) : {}; // a proxy may send HTML
  const reason = typeof error === "object" ? (error.root_cause?.[0] ?? error).reason : (error ?? message);
  if (session_ended && reason) sessionEnded.set(reason);
  throw new ApiError(response.status, reason ?? `The request failed with status ${response.status}`, text);
}

export const get = <T>(path: string, signal?: AbortSignal) => call<T>("GET", path, { signal });
export const post = <T>(path: string, body: unknown, signal?: AbortSignal) => call<T>("POST", path, { body, signal });
export const topicPath = (topic: string) => `topics/${encodeURIComponent(topic)}`;
