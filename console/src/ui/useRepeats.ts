import { useRef } from 'react';
import { mayHaveApplied, unlessDenied } from '../api/errors';
import type { Write } from './useWrites';

/** Reads whether the state is the one that a write leaves. It returns undefined if it cannot tell. */
export type Applied = () => Promise<boolean | undefined>;

interface Attempt {
  request: string;
  invocationId: string;
  unanswered?: boolean;
}

/**
 * Returns a function that sends a dialog's write. The cluster skips a repeat with the same invocation ID even if its
 * effect was undone since, so an ID ends when the input changes, or when `applied` finds that the effect is missing.
 * If `applied` finds the effect of an unanswered attempt, nothing is sent. `send` is told whether it reuses the ID
 * of such an attempt.
 */
export function useRepeats() {
  const attempts = useRef(new Map<string, Attempt>());
  return async (
    write: Write,
    name: string,
    input: object,
    send: (invocationId: string, unanswered: boolean) => Promise<unknown>,
    applied?: Applied,
  ) => {
    const request = JSON.stringify(input);
    const last = attempts.current.get(name);
    const repeated = last?.request === request ? last : undefined;
    const isApplied = repeated?.unanswered ? await applied?.().catch(unlessDenied) : undefined;
    if (isApplied) return undefined;
    const attempt: Attempt =
      repeated && isApplied === undefined ? repeated : { request, invocationId: crypto.randomUUID() };
    attempts.current.set(name, attempt);
    try {
      return await write(name, () => send(attempt.invocationId, attempt.unanswered ?? false));
    } catch (error) {
      if (mayHaveApplied(error)) attempts.current.set(name, { ...attempt, unanswered: true });
      throw error;
    }
  };
}
