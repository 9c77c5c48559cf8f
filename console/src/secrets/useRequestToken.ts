import { useMemo } from 'react';

/** Returns the ID for a new version. While the value stays the same, repeating the call stores it only once. */
export function useRequestToken(value: string): string {
  return useMemo(() => ({ value, token: crypto.randomUUID() }), [value]).token;
}
