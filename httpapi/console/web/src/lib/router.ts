// The URL holds all state that is worth sharing or reloading.
import { store } from "./store";

const root = "/console/";
const current = store(new URL(location.href));

/** An empty or missing value removes a parameter. */
export type Params = Record<string, string | number | string[] | null | undefined>;

export const useUrl = current.use;
export const useParams = () => useUrl().searchParams;
export const segmentsOf = (url: URL) => url.pathname.slice(root.length).split("/");

export function query(params: Params, base = ""): string {
  const search = new URLSearchParams(base);
  for (const [name, value] of Object.entries(params)) {
    search.delete(name);
    for (const one of [value ?? ""].flat()) if (one !== "") search.append(name, String(one));
  }
  return search.size > 0 ? `?${search}` : "";
}

export const href = (path: string, params: Params = {}) => root + path + query(params);
export const topicHref = (topic: string, params?: Params) => href(`topics/${encodeURIComponent(topic)}`, params);
export const groupHref = (name: string) => href("groups/detail", { name });
export const hrefWith = (params: Params) => current.get().pathname + query(params, current.get().search);

export function navigate(to: string, replace = false) {
  const url = new URL(to, location.href);
  if (url.pathname !== current.get().pathname) scrollTo(0, 0);
  current.set(url);
  history[replace ? "replaceState" : "pushState"](null, "", url);
}

export const setParams = (params: Params) => navigate(hrefWith(params));
/** Is setParams for typing, whose every step the Back button should not repeat. */
export const replaceParams = (params: Params) => navigate(hrefWith(params), true);

addEventListener("popstate", () => current.set(new URL(location.href)));
addEventListener("click", (event) => {
  const link = (event.target as Element).closest("a");
  const plain = !(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey || event.defaultPrevented);
  if (plain && link?.getAttribute("href")?.startsWith(root)) {
    event.preventDefault();
    navigate(link.href);
  }
});
