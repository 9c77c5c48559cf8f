import { serverNow } from '../api/clock';

/** Seconds since 1970, as in AWS's JSON protocol; an RFC 3339 string; or a Date. */
export type TimeValue = number | string | Date;

const day = { year: 'numeric', month: 'short', day: 'numeric' } as const;
const clock = { hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23' } as const;
const dateFormat = new Intl.DateTimeFormat('en-US', day);
const utcDateFormat = new Intl.DateTimeFormat('en-US', { ...day, timeZone: 'UTC' });
const timeFormat = new Intl.DateTimeFormat('en-US', { ...day, ...clock, timeZoneName: 'short' });
const relativeFormat = new Intl.RelativeTimeFormat('en-US');
const countFormat = new Intl.NumberFormat('en-US');

/** Each unit, its length, and the distance from which it is used, in seconds. */
const units = [
  ['year', 365 * 86400, 730 * 86400],
  ['month', 30.4 * 86400, 90 * 86400],
  ['day', 86400, 86400],
  ['hour', 3600, 3600],
  ['minute', 60, 60],
] as const;

export function toDate(value: TimeValue): Date {
  return new Date(typeof value === 'number' ? value * 1000 : value);
}

export function formatDate(value: TimeValue): string {
  return dateFormat.format(toDate(value));
}

/** Formats a whole day that arrives as its midnight UTC. It has no hour, and a time zone must not shift it. */
export function formatDay(value: TimeValue): string {
  return utcDateFormat.format(toDate(value));
}

export function formatTime(value: TimeValue): string {
  return timeFormat.format(toDate(value));
}

/** Returns a text such as "3 days ago" or "in 2 hours". */
export function formatRelative(value: TimeValue, now = serverNow()): string {
  const seconds = (toDate(value).getTime() - now) / 1000;
  const unit = units.find(([, , from]) => Math.abs(seconds) >= from);
  if (unit) return relativeFormat.format(Math.round(seconds / unit[1]), unit[0]);
  return seconds > 30 ? 'in less than a minute' : 'just now';
}

export function formatCount(count: number): string {
  return countFormat.format(count);
}

export function formatBytes(bytes: number): string {
  const names = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), names.length - 1);
  return `${(bytes / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${names[power] ?? ''}`;
}

/** Spells out the characters that could hide or reorder a text. */
export function visible(text: string): string {
  return text.replace(
    /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16) ?? ''}}`,
  );
}

/** Indents a JSON document. Other text is returned unchanged. */
export function prettyJson(text: string): string {
  try {
    return JSON.stringify(JSON.parse(text), null, 2);
  } catch {
    return text;
  }
}
