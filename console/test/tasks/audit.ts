import { readFileSync } from 'node:fs';
import type { Page } from '@playwright/test';
import { expect, review, visit, type User } from '../harness';
import { button, rows, submit } from '../keys';
import type { Shop } from './shop';

export async function checkOverview({ page }: Shop, { name }: User): Promise<void> {
  const check = (title: string) => page.getByRole('group', { name: title });
  await expect(check('Keys that will be deleted')).toHaveText(
    /deletedalias\/legacy will be destroyed in 30 days, but is still called\. Cancel the deletion$/,
  );
  await expect(check('Imported key material')).toContainText('alias/imported expires in 5 days');
  await expect(check('Secrets that will be deleted')).toContainText(
    'retired will be destroyed in 30 days, but is still',
  );
  await expect(check('Expiring parameters')).toContainText('/trial expires in 5 days');
  await expect(check('KMIP certificates')).toContainText('orders-db expires in 10 days');
  await expect(check('Rotation of secrets')).toContainText('The rotation of seed');
  await expect(check('Refused or failed')).toContainText('calls in us-east-1');
  const fine = button(page, '1 check found nothing wrong');
  await expect(fine).toBeVisible();
  await expect(check('Rotation of keys')).toBeHidden();
  await review(page, `overview-${name}`);
  await fine.click();
  await expect(check('Rotation of keys')).toContainText('None is overdue');
  await check('Use of the root user').getByRole('link').click();
  await expect(rows(page, 'Audit events').first()).toContainText('Root user');
}

export async function checkDependents({ page, cluster, account, KeyId }: Shop, user: User): Promise<void> {
  const shown = JSON.parse(await cluster.kmsd(account.admin, 'key', 'show', KeyId, '--json')) as Record<
    string,
    { items: string[] }
  >;
  const stored = ['secrets', 'parameters', 'kmipObjects'].flatMap((kind) => shown[kind]?.items ?? []);
  expect(stored).toContain('orders-db/master');
  await visit(page, `/keys/${KeyId}?tab=dependents`);
  await expect(rows(page, 'Dependents').getByRole('rowheader')).toHaveText([
    'user/administrator',
    /onerror/,
    ...stored,
  ]);
  await expect(button(page, 'Disable')).toHaveCount(Number(user === account.admin));
  if (user !== account.admin) return;
  await review(page, 'key-dependents');
  await button(page, 'Disable').click();
  await expect(page.getByRole('dialog')).toContainText('5 resources depend on this key');
  await review(page, 'key-disable-dependents');
  await submit(page, 'Cancel');
}

async function exported(page: Page, name: string): Promise<string> {
  const download = page.waitForEvent('download');
  await button(page, 'Export').click();
  await page.getByRole('menuitem', { name }).click();
  return readFileSync(await (await download).path(), 'utf8');
}

const eventIds = (text: string) => (text.match(/"eventID":"[^"]+"/g) ?? []).sort();

export async function searchAudit({ page, cluster, account, operator }: Shop, { name }: User): Promise<void> {
  for (const [query, flags] of [
    ['key=databases&lookups=shown', '--key=databases'],
    ['secret=shop/db&lookups=shown', '--secret=shop/db'],
    ['show=refused', '--refused'],
    [
      'key=alias/databases&user=reader&show=refused&period=1-day',
      '--key=databases --principal=reader --refused --since=-24h',
    ],
  ] as const) {
    await visit(page, `/audit?${query}`);
    // Nodes copy each other's records asynchronously.
    await expect(async () => {
      const want = eventIds(
        await cluster.kmsd(operator, 'audit', 'search', '--limit=0', `--account=${account.id}`, ...flags.split(' ')),
      );
      expect(want).not.toEqual([]);
      expect(eventIds(await exported(page, 'JSON'))).toEqual(want);
    }).toPass({ timeout: 60_000 });
  }
  await expect(rows(page, 'Audit events')).toHaveText(Array<RegExp>(3).fill(/reader.*alias\/databases/));
  expect((await exported(page, 'CSV')).match(/"AccessDenied"/g)).toHaveLength(3);
  await review(page, `audit-${name}`);

  await visit(page, `/audit?event=SearchEvents&user=${name}`);
  await expect(page.getByText(/^No (events match|match in)/)).toBeVisible();
  await page.getByLabel('Include lookups').click();
  await expect(rows(page, 'Audit events').first()).toContainText('SearchEvents');
  await visit(page, '/audit?key=mistyped');
  await expect(page.getByText('It is not known which key "mistyped" refers to')).toBeVisible();
}
