import { useCallback, useContext, useEffect, useState, type DependencyList } from 'react';
import { serverNow } from '../api/clock';
import { ApiError, isThrottled, isUnavailable, toError } from '../api/errors';
import { OutdatedContext } from './outdated';

export interface Load<Data> {
  /** Stays during a reload, and if the reload fails. It is cleared when a dependency changes, or the object is gone. */
  data?: Data;
  /** Beside old data, it stays until a reload succeeds. */
  error?: Error;
  /** Is set from when a reload fails or is overdue, until one succeeds. The layout then warns of it. */
  outdated?: boolean;
  loading: boolean;
  reload: () => void;
}

interface Result<Data> {
  source: unknown;
  round: number;
  data?: Data;
  /** When the data arrived, in milliseconds. */
  time?: number;
  error?: Error;
  overdue?: boolean;
}

/** A call that no node answers is repeated for much longer before it fails. */
const overdueMs = 5000;
const retryMs = 2000;

interface Options {
  refreshMs?: number;
  /** For a load that has no Retry button: repeats it until the cluster answers, and keeps the error meanwhile. */
  retries?: boolean;
}

function isGone(error: Error): boolean {
  return error instanceof ApiError && /NotFound|NoSuchEntity/.test(error.code);
}

/** Loads data, and loads it again when a dependency changes. Calls that are no longer needed are aborted. */
export function useLoad<Data>(
  load: (signal: AbortSignal) => Promise<Data>,
  dependencies: DependencyList,
  { refreshMs, retries }: Options = {},
): Load<Data> {
  // eslint-disable-next-line react-hooks/exhaustive-deps -- the rule checks the callers of useLoad
  const source = useCallback(load, dependencies);
  const [round, setRound] = useState(0);
  const [result, setResult] = useState<Result<Data>>();
  const reload = useCallback(() => setRound((previous) => previous + 1), []);

  useEffect(() => {
    const controller = new AbortController();
    const update = (next: (last?: Result<Data>) => Result<Data> | undefined) => {
      if (!controller.signal.aborted) setResult((last) => next(last?.source === source ? last : undefined));
    };
    const timer = setTimeout(
      () => update((last) => (last && last.round !== round ? { ...last, overdue: true } : last)),
      overdueMs,
    );
    source(controller.signal).then(
      (data) => update(() => ({ source, round, data, time: serverNow() })),
      (thrown: unknown) => {
        const error = toError(thrown);
        update((last) => ({ ...(isGone(error) ? {} : last), source, round, error }));
      },
    );
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [source, round]);

  const current = result?.source === source ? result : undefined;
  const loading = current?.round !== round;

  const oldTime = current?.error || current?.overdue ? current.time : undefined;
  const outdated = oldTime !== undefined;
  const markOutdated = useContext(OutdatedContext);
  useEffect(() => (oldTime === undefined ? undefined : markOutdated?.(oldTime)), [oldTime, markOutdated]);

  const retrying = retries && (isUnavailable(current?.error) || isThrottled(current?.error));
  const intervalMs = retrying ? retryMs : refreshMs;
  useEffect(() => {
    if (loading || !intervalMs) return;
    const refresh = () => {
      if (!document.hidden) reload();
    };
    const timer = setInterval(refresh, intervalMs);
    document.addEventListener('visibilitychange', refresh);
    return () => {
      clearInterval(timer);
      document.removeEventListener('visibilitychange', refresh);
    };
  }, [loading, intervalMs, reload]);

  const error = loading && !outdated && !retrying ? undefined : current?.error;
  return { data: current?.data, error, outdated, loading, reload };
}
