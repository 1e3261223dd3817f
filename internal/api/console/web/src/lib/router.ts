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

let returning = false;

/** Reports whether the page is being restored after Back or Forward. */
export const isReturning = () => returning;

/** Waits until the page has loaded enough to be scrolled to where it was, unless the user scrolls first. */
function restore(position: number) {
  let until = performance.now() + 30_000;
  const control = new AbortController();
  for (const name of ["wheel", "touchstart", "keydown", "pointerdown"])
    addEventListener(name, () => control.abort(), { signal: control.signal });
  const step = () => {
    returning &&= !control.signal.aborted && performance.now() < until;
    if (!returning) return control.abort();
    // Once the position is reached, it is held for a second while the rest of the page loads.
    if (scrollY === position) until = Math.min(until, performance.now() + 1000);
    else scrollTo(0, position);
    requestAnimationFrame(step);
  };
  returning = true;
  requestAnimationFrame(step);
}

export function navigate(to: string, replace = false) {
  const url = new URL(to, location.href);
  returning = false;
  if (!replace) history.replaceState({ scrollY }, "");
  if (url.pathname !== current.get().pathname) scrollTo(0, 0);
  current.set(url);
  history[replace ? "replaceState" : "pushState"](null, "", url);
}

export const setParams = (params: Params) => navigate(hrefWith(params));
/** Is setParams for typing, whose every step the Back button should not repeat. */
export const replaceParams = (params: Params) => navigate(hrefWith(params), true);

history.scrollRestoration = "manual";
addEventListener("popstate", (event) => {
  restore(event.state?.scrollY ?? 0);
  current.set(new URL(location.href));
});
addEventListener("click", (event) => {
  const link = (event.target as Element).closest("a");
  const plain = !(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey || event.defaultPrevented);
  if (plain && link?.getAttribute("href")?.startsWith(root)) {
    event.preventDefault();
    navigate(link.href);
  }
});
