import { serverNow } from '../api/clock';

// A period is written in the URL as "3-hour", or as two RFC 3339 times with a slash between them.

const unitSeconds = { second: 1, minute: 60, hour: 3600, day: 86400, week: 604800, month: 2592000, year: 31536000 };

export type Period =
  | { type: 'relative'; amount: number; unit: keyof typeof unitSeconds; key?: string }
  | { type: 'absolute'; startDate: string; endDate: string };

export function parsePeriod(text: string | null): Period | null {
  const [, amount, unit = ''] = /^(\d{1,6})-(\w+)$/.exec(text ?? '') ?? [];
  if (text && Object.hasOwn(unitSeconds, unit)) {
    return { type: 'relative', amount: Number(amount), unit: unit as keyof typeof unitSeconds, key: text };
  }
  const [startDate = '', endDate = ''] = text?.split('/') ?? [];
  return Date.parse(startDate) <= Date.parse(endDate) ? { type: 'absolute', startDate, endDate } : null;
}

export function formatPeriod(period: Period | null): string | undefined {
  if (!period) return undefined;
  return period.type === 'relative' ? `${period.amount}-${period.unit}` : `${period.startDate}/${period.endDate}`;
}

/** Returns a period's bounds in seconds since 1970. */
export function boundsOf(period: Period | null): { since?: number; until?: number } {
  if (!period) return {};
  const seconds = (ms: number) => Math.max(Math.floor(ms / 1000), 0);
  if (period.type === 'relative')
    return { since: seconds(serverNow() - period.amount * unitSeconds[period.unit] * 1000) };
  return { since: seconds(Date.parse(period.startDate)), until: seconds(Date.parse(period.endDate)) };
}

export function isoTime(seconds?: number): string | undefined {
  return seconds === undefined ? undefined : new Date(seconds * 1000).toISOString().replace('.000', '');
}
