import { useCallback, useEffect, useRef, useState } from 'react';
import { toError } from '../api/errors';

export interface Read<Data> {
  data?: Data;
  error?: Error;
  running: boolean;
  /** Must be called only from the handler of a click. */
  start: (read: (signal: AbortSignal) => Promise<Data>) => void;
  /** Forgets the data, and aborts a read that is still running. */
  clear: () => void;
}

/**
 * Holds the result of a call that returns values. Unlike useLoad it never makes the call automatically, because
 * each one is recorded as a read by the user. The result is dropped when the user leaves the page.
 */
export function useRead<Data>(): Read<Data> {
  const current = useRef<AbortController>(undefined);
  const [state, setState] = useState<Pick<Read<Data>, 'data' | 'error' | 'running'>>({ running: false });
  const clear = useCallback(() => {
    current.current?.abort();
    setState({ running: false });
  }, []);

  // The browser can keep a page that was left, and show it again when the user goes back.
  useEffect(() => {
    window.addEventListener('pagehide', clear);
    return () => {
      window.removeEventListener('pagehide', clear);
      current.current?.abort();
    };
  }, [clear]);

  const start: Read<Data>['start'] = (read) => {
    current.current?.abort();
    const { signal } = (current.current = new AbortController());
    const finish = (outcome: { data: Data } | { error: Error }) => {
      if (!signal.aborted) setState({ running: false, ...outcome });
    };
    setState({ running: true });
    read(signal).then(
      (data) => finish({ data }),
      (error: unknown) => finish({ error: toError(error) }),
    );
  };
  return { ...state, start, clear };
}
