import { useSyncExternalStore } from 'react';

const narrow = matchMedia('(max-width: 688px)'); // Cloudscape's breakpoint

function subscribe(listener: () => void): () => void {
  narrow.addEventListener('change', listener);
  return () => narrow.removeEventListener('change', listener);
}

export function useNarrow(): boolean {
  return useSyncExternalStore(subscribe, () => narrow.matches);
}
