import { useMemo } from 'react';
import { useLoad } from '../ui/useLoad';

/**
 * Loads one page, counted from 1, of a list that can only be read forward. It remembers the markers
 * until `read` changes, and reads the pages in between if it lacks one. Past the end it returns the last page.
 */
export function usePage<Page extends { nextMarker?: string }>(
  read: (marker: string | undefined, signal: AbortSignal) => Promise<Page>,
  wanted: number,
) {
  const list = useMemo(() => ({ read, markers: [undefined] as (string | undefined)[] }), [read]);
  return useLoad(
    async (signal) => {
      for (let number = Math.min(wanted, list.markers.length); ; number++) {
        const page = await list.read(list.markers[number - 1], signal);
        list.markers.splice(number, Infinity, ...(page.nextMarker ? [page.nextMarker] : []));
        if (number === wanted || !page.nextMarker) return { ...page, number };
      }
    },
    [list, wanted],
  );
}
