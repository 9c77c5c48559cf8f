import { useCallback, useRef, useState } from 'react';
import { toError } from '../api/errors';

export interface Action<Arguments extends unknown[]> {
  /** Does nothing while the action is running. */
  run: (...args: Arguments) => void;
  running: boolean;
  error?: Error;
  /** Clears the error. */
  reset: () => void;
}

/** Tracks something that the user starts, such as submitting a form. */
export function useAction<Arguments extends unknown[]>(
  act: (...args: Arguments) => Promise<unknown>,
): Action<Arguments> {
  const busy = useRef(false);
  const [state, setState] = useState<{ running: boolean; error?: Error }>({ running: false });
  const reset = useCallback(() => setState({ running: busy.current }), []);

  const finish = (error?: Error) => {
    busy.current = false;
    setState({ running: false, error });
  };
  const run = (...args: Arguments) => {
    if (busy.current) return;
    busy.current = true;
    setState({ running: true });
    act(...args).then(
      () => finish(),
      (error: unknown) => finish(toError(error)),
    );
  };
  return { ...state, run, reset };
}
