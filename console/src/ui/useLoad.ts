import { useCallback, useEffect, useState, type DependencyList } from 'react';
import { toError } from '../api/errors';

export interface Load<Data> {
  /** Stays during a reload, and if the reload fails. It is cleared when a dependency changes. */
  data?: Data;
  error?: Error;
  loading: boolean;
  reload: () => void;
}

interface Result<Data> {
  source: unknown;
  round: number;
  data?: Data;
  error?: Error;
}

/** Loads data, and loads it again when a dependency changes. Calls that are no longer needed are aborted. */
export function useLoad<Data>(
  load: (signal: AbortSignal) => Promise<Data>,
  dependencies: DependencyList,
  { refreshMs }: { refreshMs?: number } = {},
): Load<Data> {
  // eslint-disable-next-line react-hooks/exhaustive-deps -- the rule checks the callers of useLoad
  const source = useCallback(load, dependencies);
  const [round, setRound] = useState(0);
  const [result, setResult] = useState<Result<Data>>();
  const reload = useCallback(() => setRound((previous) => previous + 1), []);

  useEffect(() => {
    const controller = new AbortController();
    const finish = (outcome: { data: Data } | { error: Error }) => {
      if (controller.signal.aborted) return;
      setResult((last) => ({ source, round, data: last?.source === source ? last.data : undefined, ...outcome }));
    };
    source(controller.signal).then(
      (data) => finish({ data }),
      (error: unknown) => finish({ error: toError(error) }),
    );
    return () => controller.abort();
  }, [source, round]);

  const current = result?.source === source ? result : undefined;
  const loading = current?.round !== round;

  useEffect(() => {
    if (loading || !refreshMs) return;
    const timer = setInterval(() => {
      if (!document.hidden) reload();
    }, refreshMs);
    return () => clearInterval(timer);
  }, [loading, refreshMs, reload]);

  return { data: current?.data, error: loading ? undefined : current.error, loading, reload };
}
