import { ApiError, get, topicPath } from "../api/client";
import { useResource } from "../lib/resource";
import { query } from "../lib/router";
import { idOf, type Position, type Row } from "../records/row";

const maxTopics = 10;

/** A tombstone has status 404, and its position in the body. */
async function lookUp(topic: string, params: Record<string, string>, signal: AbortSignal): Promise<string[]> {
  const found: Partial<Position> = await get<Position>(`${topicPath(topic)}/record${query(params)}`, signal).catch(
    (error) => (error instanceof ApiError && error.status === 404 ? JSON.parse(error.body) : {}),
  );
  return found.offset === undefined ? [] : [idOf(found as Position)];
}

/** Returns the ids of the latest records with a key, in the topics of the rows. The order of the rows cannot tell. */
export function useLatest(key: string | undefined, rows: Row[]): string[] {
  const withKey = key === undefined ? [] : rows.filter((row) => row.key === key);
  const topics = [...new Set(withKey.map((row) => row.topic))].slice(0, maxTopics);
  const latest = useResource(
    async (signal) => {
      // A key that is not UTF-8 is shown in hex.
      const forms: Record<string, string>[] = [{ key: key ?? "" }];
      if (key?.match(/^0x([\da-f]{2})+$/)) forms.push({ key_hex: key.slice(2) });
      return (await Promise.all(topics.flatMap((topic) => forms.map((form) => lookUp(topic, form, signal))))).flat();
    },
    [key, topics, withKey.slice(0, 1).map(idOf)],
    { delay: 100 },
  );
  return latest.loading ? [] : (latest.data ?? []);
}
