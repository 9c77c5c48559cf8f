import { useSyncExternalStore } from 'react';
import { ConsoleLogin } from '../api/admin.gen';
import { Client } from '../api/client';
import { toError } from '../api/errors';
import { defaultRegion } from '../session/regions';
import type { Secrets } from '../session/storage';
import { resumeSession } from '../session/store';
import { changeQuery, followAddress, shownLocation } from '../shell/router';
import { finishOidc } from './oidc';
import { startSession } from './start';
import { findOffer, type Offer } from './teams';

/** The progress of a sign-in that the page's URL started: a link, or the return from the OpenID provider. */
export interface Arrival {
  running: boolean;
  error?: Error;
  /** Is present while the user chooses a team. */
  offer?: Offer;
}

const listeners = new Set<() => void>();
let arrival: Arrival = { running: false };

function report(next: Arrival): void {
  arrival = next;
  listeners.forEach((listener) => listener());
}

export function clearArrival(): void {
  report({ running: false });
}

async function arriveWith(secrets: Promise<Secrets>): Promise<void> {
  await startSession(await secrets);
  clearArrival();
}

async function arriveFromProvider(response: URLSearchParams): Promise<void> {
  const signedIn = await finishOidc(response);
  if (!signedIn) return;
  const offer = await findOffer(signedIn.oidc, signedIn.token);
  const [first, second] = offer.roles;
  if (first && !second) await arriveWith(offer.assume(first));
  else report({ running: false, offer });
}

/** An earlier sign-in continues until the new one has succeeded. */
function track(arrive: () => Promise<void>): void {
  if (!isSecureContext) return; // The page cannot sign, so it must not use up the link.
  report({ running: true });
  arrive().catch((error: unknown) => {
    report({ running: false, error: toError(error) });
    void resumeSession();
  });
}

function takeLink(url: string): boolean {
  const fragment = new URLSearchParams(new URL(url).hash.slice(1));
  const token = fragment.get('signin');
  if (token === null) return false;
  // This restores the address that the tab had. That of an object keeps its Region.
  const { path, query } = shownLocation();
  const region = fragment.get('region');
  changeQuery(region && (path === '/' || !query.has('region')) ? { region } : {});
  track(() => arriveWith(new Client(defaultRegion).admin(ConsoleLogin, { token })));
  return true;
}

function takeOidcResponse(): boolean {
  const response = new URLSearchParams(location.search);
  if (!response.has('code') && !response.has('error')) return false;
  history.replaceState(null, '', location.pathname);
  track(() => arriveFromProvider(response));
  return true;
}

/** Removes a link's token or an authorization code from the URL and the history, and signs in with it. */
export function watchArrivals(): void {
  if (!takeLink(location.href) && !takeOidcResponse()) void resumeSession();
  followAddress();
  // The event comes later than the change, and a page may have navigated on in between.
  window.addEventListener('hashchange', ({ newURL }) => {
    if (!takeLink(newURL)) followAddress();
  });
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export function useArrival(): Arrival {
  return useSyncExternalStore(subscribe, () => arrival);
}
