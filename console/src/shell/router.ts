import { useEffect, useMemo, useSyncExternalStore } from 'react';

// Routes are in the URL's fragment, so plain links work and no search term reaches a server's log.

export interface PageProps {
  params: Record<string, string>;
}

type Query = Record<string, string | undefined>;

/** The pages whose content depends on the Region. Their addresses name it. */
export const regionalPath = /^\/($|keys|secrets|parameters|audit|applications\/create|teams\/-\/create)/;

/** Returns an address. Unless the query says otherwise, it is in the Region of the page that is shown. */
export function href(path: string, query: Query = {}): string {
  const inherited = regionalPath.test(path) ? shownLocation().query.get('region') : undefined;
  return withQuery(path, new URLSearchParams(), { ...query, region: query.region ?? inherited ?? undefined });
}

function withQuery(path: string, query: URLSearchParams, changes: Query): string {
  for (const [name, value] of Object.entries(changes)) {
    if (value) query.set(name, value);
    else query.delete(name);
  }
  return query.size > 0 ? `#${path}?${query.toString()}` : `#${path}`;
}

const listeners = new Set<() => void>();
/** What leaving the page would lose. */
const guards = new Set<{ loss: string }>();
/** The address of the page that is shown. With a loss, the user must confirm `proceed`, or else a new address. */
let shown: { hash: string; loss?: string; proceed?: () => void } = { hash: '' };
let visits = 0;

function show(next: typeof shown): void {
  shown = next;
  listeners.forEach((listener) => listener());
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** Opens an address without asking, as after saving or canceling. */
export function navigate(target: string, { replace = false } = {}): void {
  history[replace ? 'replaceState' : 'pushState'](null, '', target);
  show({ hash: location.hash });
}

function leave(): void {
  visits++;
  show({ hash: location.hash });
}

/** Follows a change of the browser's address, unless a guard holds the page. */
export function followAddress(): void {
  const [guard] = guards;
  if (guard && location.hash !== shown.hash) show({ hash: shown.hash, loss: guard.loss });
  else leave();
}

/** Does something that ends the page, once the user has accepted what a guard would lose. */
export function confirmLeaving(proceed: () => void): void {
  const [guard] = guards;
  if (guard) show({ hash: shown.hash, loss: guard.loss, proceed });
  else proceed();
}

/** Counts how often the user has gone elsewhere. The page with which an action ends belongs to the same visit. */
export function currentVisit(): number {
  return visits;
}

export function useVisit(): number {
  return useSyncExternalStore(subscribe, currentVisit);
}

/** While `active`, the user must confirm Back, a link, another Region, Sign out and closing the tab. */
export function useLeaveGuard(active: boolean, loss = 'Your changes are not saved.'): void {
  useEffect(() => {
    if (!active) return undefined;
    const guard = { loss };
    const warn = (event: Event) => event.preventDefault();
    guards.add(guard);
    window.addEventListener('beforeunload', warn);
    return () => {
      guards.delete(guard);
      window.removeEventListener('beforeunload', warn);
    };
  }, [active, loss]);
}

/** Returns the question that a guard has raised, if any. */
export function useLeaving() {
  const { hash, loss, proceed } = useSyncExternalStore(subscribe, () => shown);
  if (loss === undefined) return undefined;
  return { loss, stay: () => navigate(hash, { replace: Boolean(proceed) }), leave: proceed ?? leave };
}

function parse(hash: string): { path: string; query: URLSearchParams } {
  const [, path = '', query] = /^#?([^?]*)(.*)$/s.exec(hash) ?? [];
  return { path: path || '/', query: new URLSearchParams(query) };
}

export function shownLocation() {
  return parse(shown.hash);
}

export function useLocation() {
  const hash = useSyncExternalStore(subscribe, () => shown.hash);
  return useMemo(() => parse(hash), [hash]);
}

export function changeQuery(changes: Query): void {
  const { path, query } = shownLocation();
  navigate(withQuery(path, query, changes), { replace: true });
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
