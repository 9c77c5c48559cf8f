import { useMemo } from 'react';
import { useLoad } from '../ui/useLoad';

/**
 * Loads one page, counted from 1, of a list that can only be read forward. It remembers the markers
 * until `read` changes, and reads the pages in between if it lacks one. Past the end it returns the last
 * page that has items.
 */
export function usePage<Page extends { items: unknown[]; nextMarker?: string }>(
  read: (marker: string | undefined, signal: AbortSignal) => Promise<Page>,
  wanted: number,
) {
  const list = useMemo(() => ({ read, markers: [undefined] as (string | undefined)[] }), [read]);
  return useLoad(
    async (signal) => {
      let number = Math.min(wanted, list.markers.length);
      let end = Infinity;
      for (;;) {
        const page = await list.read(list.markers[number - 1], signal);
        const nextMarker = number < end ? page.nextMarker : undefined;
        list.markers.splice(number, Infinity, ...(nextMarker ? [nextMarker] : []));
        if (nextMarker && number < wanted) number++;
        else if (!nextMarker && page.items.length === 0 && number > 1) end = --number;
        else return { ...page, nextMarker, number };
      }
    },
    [list, wanted],
  );
}
