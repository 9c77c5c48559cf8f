import type { Page } from '@playwright/test';
import { expect, type User } from './harness';
import type { Balancer } from './harness/balancer';

const returnsValues = /^(GetSecretValue|BatchGetSecretValue|GetParameters?|GetParameterHistory|GetParametersByPath)$/;

/** Returns the calls of the browser that can return a value. */
export function valueCalls({ exchanges }: Balancer): string[] {
  const own = exchanges.filter(({ headers }) => headers['user-agent']?.includes('Chrome'));
  return own.map(({ operation }) => operation).filter((operation) => returnsValues.test(operation));
}

/** Checks that a text is nowhere in the page, not even in an attribute, a collapsed section or the URL. */
export async function expectAbsent(page: Page, text: string): Promise<void> {
  await expect.poll(async () => (await page.content()) + page.url()).not.toContain(text);
}

/** Returns the caller of each recorded event with a name. */
export async function callers({ client }: User, name: string): Promise<(string | undefined)[]> {
  const input = { LookupAttributes: [{ AttributeKey: 'EventName', AttributeValue: name }] };
  const { Events } = await client.json<{ Events: { Username?: string }[] }>('cloudtrail', 'LookupEvents', input);
  return Events.map(({ Username }) => Username);
}

/** Waits for the records, which nodes copy asynchronously. */
export async function expectCallers(user: User, name: string, expected: string[]): Promise<void> {
  await expect.poll(() => callers(user, name), { timeout: 120_000 }).toEqual(expected);
}

export async function openTab(page: Page, name: string): Promise<void> {
  await page.getByRole('tab', { name, exact: true }).click();
}

export function shownValue(page: Page) {
  return page.getByRole('group', { name: 'Value', exact: true }).locator('pre');
}

export async function chooseKey(page: Page, alias: string): Promise<void> {
  await page.getByRole('radio', { name: 'A key of your choice' }).check();
  await page.getByRole('combobox', { name: 'Key' }).click();
  await page.getByRole('option', { name: alias }).click();
}
