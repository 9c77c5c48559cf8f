import { useMemo, useSyncExternalStore } from 'react';

// Routes are in the URL's fragment, so plain links work and no search term reaches a server's log.

export interface PageProps {
  params: Record<string, string>;
}

type Query = Record<string, string | undefined>;

export function href(path: string, query: Query = {}): string {
  const present = Object.entries(query).filter((entry): entry is [string, string] => Boolean(entry[1]));
  return present.length > 0 ? `#${path}?${new URLSearchParams(present).toString()}` : `#${path}`;
}

export function navigate(target: string, { replace = false } = {}): void {
  history[replace ? 'replaceState' : 'pushState'](null, '', target);
  window.dispatchEvent(new HashChangeEvent('hashchange'));
}

function subscribe(listener: () => void): () => void {
  window.addEventListener('hashchange', listener);
  return () => window.removeEventListener('hashchange', listener);
}

function parse(hash: string): { path: string; query: URLSearchParams } {
  const [, path = '', query] = /^#?([^?]*)(.*)$/s.exec(hash) ?? [];
  return { path: path || '/', query: new URLSearchParams(query) };
}

export function useLocation() {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  return useMemo(() => parse(hash), [hash]);
}

function changeQuery(changes: Query): void {
  const { path, query } = parse(location.hash);
  navigate(href(path, { ...Object.fromEntries(query), ...changes }), { replace: true });
}

/** Returns the route's query, and a function that changes it without adding to the history. */
export function useQuery(): [URLSearchParams, (changes: Query) => void] {
  return [useLocation().query, changeQuery];
}

/** Matches a path against a pattern such as /keys/:keyId, and returns the decoded parameters. */
export function matchPath(pattern: string, path: string): PageProps['params'] | undefined {
  const match = new RegExp(`^${pattern.replace(/:(\w+)/g, '(?<$1>[^/]+)')}$`).exec(path);
  if (!match) return undefined;
  try {
    return Object.fromEntries(
      Object.entries(match.groups ?? {}).map(([name, value]) => [name, decodeURIComponent(value)]),
    );
  } catch {
    return undefined; // an invalid escape
  }
}
