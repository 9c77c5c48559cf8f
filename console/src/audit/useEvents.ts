import { useState } from 'react';
import type { MissingRecords } from '../ui/MissingAlert';
import { useAction } from '../ui/useAction';
import { useLoad } from '../ui/useLoad';
import type { AuditEvent } from './record';

export interface EventPage {
  events: AuditEvent[];
  next?: string;
  missing?: MissingRecords[];
}

/** One search, with its time range fixed, because a marker is only valid for the same request. */
export interface Search {
  read: (marker?: string, signal?: AbortSignal) => Promise<EventPage>;
  /** A filter that the server cannot apply. */
  keep?: (event: AuditEvent) => boolean;
}

export interface Found extends EventPage {
  search: Search;
  /** The time of the oldest event that was examined. */
  oldest?: string;
}

const wanted = 25;
const pagesAtOnce = 8;

/** Reads on until it has enough new events to show, or has done enough work for one click. */
async function readMore(from: Found, signal?: AbortSignal): Promise<Found> {
  const { read, keep = () => true } = from.search;
  const found = { ...from, events: [...from.events] };
  for (let pages = 0; pages < pagesAtOnce && found.events.length < from.events.length + wanted; pages++) {
    const page = await read(found.next, signal);
    found.events.push(...page.events.filter(keep));
    found.oldest = page.events.at(-1)?.eventTime ?? found.oldest;
    found.missing ??= page.missing;
    found.next = page.next;
    if (!page.next) break;
  }
  return found;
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
