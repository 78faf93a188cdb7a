// Every view has a URL. Names go into the query string, where no character has a special meaning.
import { base, chosenStore, type Parameters, queryString } from './api';
import { Store } from './store';

// Each value is a text, and an absent one is empty.
export type Search = Readonly<Record<string, string>>;

// The page's URL without the base.
const here = (): URL => new URL(location.origin + location.pathname.slice(base.length) + location.search + location.hash);

export const place = new Store(here());

// A link stays in the chosen store, unless it names one.
function inStore(link: string): string {
  const [url, store] = [new URL(link, location.href), chosenStore()];
  if (store === null || url.searchParams.has('store')) return link;
  url.searchParams.set('store', store);
  return url.pathname + url.search + url.hash;
}

export const href = (path: string, parameters: Parameters = {}): string => inStore(base + path + queryString(parameters));

// The current URL with some parameters changed.
export const hrefWith = (changes: Parameters): string =>
  href(place.value.pathname.replace(/^\/+/, '/'), { ...Object.fromEntries(place.value.searchParams), ...changes });

export function navigate(url: string, replace = false): void {
  history[replace ? 'replaceState' : 'pushState'](null, '', inStore(url));
  place.set(here());
}

export const searchOf = (url: URL): Search => new Proxy({}, { get: (_, name) => url.searchParams.get(String(name)) ?? '' });

addEventListener('popstate', () => place.set(here()));
addEventListener('click', (event) => {
  const link = (event.target as Element).closest('a');
  if (!link || link.target || link.origin !== location.origin) return;
  if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  navigate(link.href);
});
