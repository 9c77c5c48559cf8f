import { useState } from 'react';
import type { MissingRecords } from '../api/admin.gen';
import { counted } from '../policy/words';
import { formatTime } from '../ui/format';
import { useAction } from '../ui/useAction';
import { useLoad } from '../ui/useLoad';
import type { AuditEvent } from './record';

export interface EventPage {
  events: AuditEvent[];
  next?: string;
  missing?: MissingRecords[];
  /** Other reasons why events may be missing. */
  caveats?: string[];
  /** How far back the search has come. */
  searchedTo?: string;
}

/** One search, with its time range fixed, because a marker is only valid for the same request. */
export type Search = (paging: { marker?: string; limit: number }, signal?: AbortSignal) => Promise<EventPage>;

export interface Found extends EventPage {
  search: Search;
}

const oneClick = { events: 50, pages: 8 };
const largestPage = 500;

/** Reads on until it has enough new events, or has read enough pages. */
export async function readMore(from: Found, signal?: AbortSignal, most = oneClick): Promise<Found> {
  const found = { ...from, events: [...from.events] };
  const wanted = () => from.events.length + most.events - found.events.length;
  for (let pages = 0; pages < most.pages && wanted() > 0; pages++) {
    const page = await from.search({ marker: found.next, limit: Math.min(wanted(), largestPage) }, signal);
    found.events.push(...page.events);
    found.searchedTo = page.searchedTo;
    found.missing ??= page.missing;
    found.caveats = [...new Set([...(found.caveats ?? []), ...(page.caveats ?? [])])];
    found.next = page.next;
    if (!page.next) break;
  }
  return found;
}

export function hasGaps({ missing = [], caveats = [] }: EventPage): boolean {
  return missing.length + caveats.length > 0;
}

/** Says how many events were found, and how complete that is. */
export function describeFound(found: EventPage): string {
  const count = counted(found.events.length, 'event');
  if (found.next) return found.searchedTo ? `${count} back to ${formatTime(found.searchedTo)}` : `${count} so far`;
  return hasGaps(found) ? `${count} in the records that could be searched` : `${count} in all`;
}

/** Runs a search whenever the function that starts it changes, and continues it on request. */
export function useEvents(start: () => Search) {
  const first = useLoad((signal) => readMore({ search: start(), events: [] }, signal), [start]);
  const [extended, setExtended] = useState<Found>();
  const found = extended?.search === first.data?.search ? extended : first.data;
  const more = useAction(async () => {
    if (found) setExtended(await readMore(found));
  });
  return { ...first, data: found, more };
}
