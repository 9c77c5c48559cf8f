import { GetAccountUsage, GetUsage, type GetUsageResponse, type Usage } from '../api/admin.gen';
import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { hasCode } from '../api/errors';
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

/** Loads the sums of each account, which may take several lines. */
export async function loadReport(
  client: Client,
  allAccounts: boolean,
  month: string,
  signal: AbortSignal,
): Promise<Report> {
  const operation = allAccounts ? GetUsage : GetAccountUsage;
  let by: string | undefined = 'account';
  const read = (marker?: string): Promise<GetUsageResponse> =>
    client.admin(operation, { month, marker, by }, { signal }).catch((error: unknown) => {
      if (!by || !hasCode(error, 'SerializationException')) throw error;
      by = undefined; // A node of f8cddcc2 has only lines by key.
      return read(marker);
    });
  const first = await read();
  const usage = await allPages(async (marker) => {
    const page = marker ? await read(marker) : first;
    return { items: page.usage, next: page.nextMarker };
  });
  return { ...first, usage };
}

/** This is more than an account with the default quota of keys has. */
export const maxKeyLines = 120_000;

/** Loads a line for each of the account's keys. It returns null if there are more than maxKeyLines. */
export async function loadKeyLines(client: Client, month: string, signal: AbortSignal): Promise<Usage[] | null> {
  const lines: Usage[] = [];
  let marker: string | undefined;
  do {
    const page = await client.admin(GetAccountUsage, { month, marker }, { signal });
    lines.push(...(page.usage ?? []));
    marker = page.nextMarker;
  } while (marker && lines.length <= maxKeyLines);
  return lines.length > maxKeyLines ? null : lines;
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
