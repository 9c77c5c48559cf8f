import { useSyncExternalStore } from 'react';
import { hasEnded, noteEnded, storedSignIn, storeSignIn, type SignIn } from './storage';

// A new tab asks the others for their sign-in. A long-term key exists only as a CryptoKey, which no tab can read.

interface State {
  signIn?: SignIn;
  /** Why the last sign-in ended. */
  notice?: string;
}

type Message = { type: 'ask' } | { type: 'offer'; signIn: SignIn } | { type: 'end'; id: string; notice: string };

const expired = 'Your session has expired. Sign in again to continue.';
const channel = new BroadcastChannel('kmsd-console');
const listeners = new Set<() => void>();
let state: State = {};
let asking = false;
let timers: number[] = [];

function post(message: Message): void {
  channel.postMessage(message);
}

function set(next: State): void {
  state = next;
  storeSignIn(next.signIn);
  asking = false;
  timers.forEach(clearTimeout);
  // The timeout holds if the clock is set back, and the interval if the computer sleeps.
  timers = next.signIn ? watchExpiry(next.signIn) : [];
  listeners.forEach((listener) => listener());
}

function watchExpiry({ id, endsAt }: SignIn): number[] {
  const check = () => {
    if (Date.now() >= endsAt) signOut(expired);
    else if (hasEnded(id)) set({ notice: 'You have signed out.' });
  };
  return [window.setTimeout(() => signOut(expired), endsAt - Date.now()), window.setInterval(check, 1000)];
}

channel.onmessage = ({ data }: MessageEvent<Message>) => {
  const { signIn } = state;
  if (data.type === 'ask' && signIn && Date.now() < signIn.endsAt) post({ type: 'offer', signIn });
  if (data.type === 'offer' && asking) set({ signIn: data.signIn });
  if (data.type === 'end' && data.id === signIn?.id) set({ notice: data.notice });
};

/** Continues this tab's sign-in after a reload, or else that of another tab. */
export async function resumeSession(): Promise<void> {
  const signIn = await storedSignIn();
  if (state.signIn) return;
  if (signIn) {
    set({ signIn });
    return;
  }
  asking = true;
  post({ type: 'ask' });
}

/** Also ends the sign-in that it replaces. */
export function beginSession(signIn: SignIn): void {
  signOut('');
  set({ signIn });
}

/** Ends a sign-in in every tab that shares it. The default is this tab's current one. */
export function signOut(notice: string, id = state.signIn?.id): void {
  if (id === undefined || id !== state.signIn?.id) return;
  noteEnded(id);
  post({ type: 'end', id, notice });
  set({ notice });
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export function useSignIn(): State {
  return useSyncExternalStore(subscribe, () => state);
}
