import { useState } from 'react';
import { ApiError, mayHaveApplied, toError } from '../api/errors';
import { FailureAlert } from './ErrorAlert';
import { useNotify } from './notifications';
import { useAction } from './useAction';
import { useMounted } from './useMounted';

/** Sends one write. Its name, such as the operation, tells the user how far a failed change has come. */
export type Write = <Output>(name: string, send: (invocationId: string) => Promise<Output>) => Promise<Output>;

const phrases = { succeeded: 'succeeded', unknown: 'got no answer, and may have succeeded', failed: 'failed' };

type Outcomes = Map<string, keyof typeof phrases>;

interface Report {
  type: 'warning' | 'error';
  header: string;
  /** Says what became of each write. It is empty if nothing has changed. */
  details: string;
}

function reportOf(outcomes: Outcomes, refused: string): Report {
  const all = [...outcomes.values()];
  if (all.every((outcome) => outcome === 'failed')) return { type: 'error', header: refused, details: '' };
  const details = Array.from(outcomes, ([name, outcome]) => `${name} ${phrases[outcome]}.`).join(' ');
  if (!all.includes('unknown')) return { type: 'error', header: 'The change was made only in part', details };
  return { type: 'warning', header: 'It is not known whether the change was made', details };
}

interface Options {
  /** Names the change and its object, for a failure that arrives after the user has left. */
  title: string;
  /** The header of a failure that has changed nothing. */
  refused?: string;
  /** Is called after each write that has, or may have, taken effect. */
  onWritten?: () => void;
}

/**
 * Runs a change, which passes each of its writes to `write`. Unmounting cancels it until the first write is sent.
 * After that it runs to its end, and a failure becomes a notification. Nothing is undone.
 */
export function useWrites(
  change: (write: Write, isShown: () => boolean) => Promise<void>,
  { title, refused = 'The change failed', onWritten }: Options,
) {
  const notify = useNotify();
  // With the same ID, submitting again after a lost response does not repeat a creation. Dialogs use useRepeats.
  const [invocationId] = useState(() => crypto.randomUUID());
  /** Covers all attempts, because a refused one does not undo an earlier one. */
  const [outcomes, setOutcomes] = useState<Outcomes>(new Map());
  const [sent, setSent] = useState(false);
  const isMounted = useMounted();

  const action = useAction(async () => {
    const known = new Map(outcomes);
    let writes = 0;
    const write: Write = async (name, send) => {
      if (writes === 0 && !isMounted()) throw new Error('The change is canceled.');
      writes++;
      setSent(true);
      try {
        const output = await send(invocationId);
        known.set(name, 'succeeded');
        return output;
      } catch (error) {
        known.set(name, mayHaveApplied(error) ? 'unknown' : (known.get(name) ?? 'failed'));
        throw error;
      } finally {
        if (known.get(name) !== 'failed') onWritten?.();
      }
    };
    try {
      await change(write, isMounted);
    } catch (error) {
      const { type, header, details } = reportOf(known, refused);
      const message = `${title.replace(/\?$/, '')}: ${header}. ${details} ${toError(error).message}`;
      if (writes > 0 && !isMounted()) notify(type, <span className="wrap">{message}</span>);
      throw error;
    } finally {
      setOutcomes(known);
      setSent(false);
    }
  });

  const { type, header, details } = reportOf(outcomes, refused);
  // The advice on a withheld retry asks for the check itself.
  const needsCheck = type === 'warning' && !(action.error instanceof ApiError && action.error.retryWithheld);
  const failure = action.error && (
    <FailureAlert key="failure" error={action.error} type={type} header={header}>
      {details && <div>{details} Nothing was undone.</div>}
      {needsCheck && <div>Check the current state before you try again.</div>}
    </FailureAlert>
  );
  /** `writing` is set once it is too late to cancel, and `changed` once an attempt may have changed something. */
  return { ...action, writing: sent, changed: details !== '', failure };
}
