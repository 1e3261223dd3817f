import { get } from "../api/client";
import { live, useResource } from "../lib/resource";
import { query, replaceParams, setParams, useParams } from "../lib/router";
import { pageSize } from "./Table";

/** A list that the node filters, sorts and cuts into pages, by the parameters match, sort and offset. */
export function useList<T>(path: string, topic?: string) {
  const params = useParams();
  const match = params.get("match") ?? "";
  const offset = Number(params.get("offset"));
  const asked = path + query({ match, topic, offset, sort: params.get("sort"), limit: pageSize });
  return {
    list: useResource((signal) => get<T>(asked, signal), [asked], live),
    filter: { value: match, onInput: (match: string) => replaceParams({ match, offset: null }) },
    pager: { offset, onMove: (offset: number) => setParams({ offset }) },
  };
}
