import { GetAccountUsage, GetUsage, type GetUsageResponse, type Usage } from '../api/admin.gen';
import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { allPages } from '../api/pages';

/** The classes of requests on the price list. */
export const requestClasses = {
  plain: 'Standard requests',
  rsa2048: 'RSA 2048 requests',
  asymmetric: 'Other asymmetric requests',
  dataKeyPairEcc: 'ECC data key pairs',
  dataKeyPairRsa: 'RSA data key pairs',
  secrets: 'Secret calls',
  parameters: 'Parameter calls',
};

/** What is charged by the month. */
export const monthlyClasses = {
  keyMonth: 'Key-months',
  secretMonth: 'Secret-months',
  parameterMonth: 'Parameter-months',
};

export type RequestClass = keyof typeof requestClasses;
export type MonthlyClass = keyof typeof monthlyClasses;

export type Report = GetUsageResponse & { usage: Usage[] };

export async function loadReport(
  client: Client,
  allAccounts: boolean,
  month: string,
  signal: AbortSignal,
): Promise<Report> {
  const read = (marker?: string) =>
    client.admin(allAccounts ? GetUsage : GetAccountUsage, { month, marker }, { signal });
  const first = await read();
  const usage = await allPages(async (marker) => {
    const page = marker ? await read(marker) : first;
    return { items: page.usage, next: page.nextMarker };
  });
  return { ...first, usage };
}

export function sum(lines: Usage[], of: (line: Usage) => number | undefined): number {
  return lines.reduce((total, line) => total + (of(line) ?? 0), 0);
}

export function totals(lines: Usage[]) {
  return {
    keyMonths: sum(lines, (line) => line.keyMonths),
    requests: sum(lines, (line) => Object.values({ ...line.requests }).reduce((a, b) => a + b, 0)),
    cost: sum(lines, (line) => line.cost),
  };
}

/** Returns months such as 2026-12, in UTC, from the current one backward. */
export function recentMonths(count: number): string[] {
  const now = new Date(serverNow());
  const start = (back: number) => new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - back));
  return Array.from({ length: count }, (_, back) => start(back).toISOString().slice(0, 7));
}

export function formatMonth(month: string, length: 'long' | 'short' = 'long'): string {
  return new Date(`${month}-01`).toLocaleDateString('en-US', { year: 'numeric', month: length, timeZone: 'UTC' });
}

/** Formats a cost or a number of key-months. The cluster's prices name no currency. */
export function formatAmount(amount: number): string {
  if (amount > 0 && amount < 0.005) return '< 0.01';
  return amount.toLocaleString('en-US', { minimumFractionDigits: 2, maximumFractionDigits: 2 });
}
