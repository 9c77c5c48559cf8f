import type { Page } from '@playwright/test';
import { expect, markup, review, signIn, test, visit, type Account } from './harness';
import { shared } from './harness/shared';
import { button, choose, createKey, rows, runInShell, shownCommand } from './keys';

async function fill({ admin }: Account) {
  const { client } = admin;
  const create = (alias: string, Description: string, input = {}) => createKey(admin, alias, { Description, ...input });
  const signing = { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' };
  const payments = await create('payments', 'Card data of the payment service', {
    Tags: [{ TagKey: 'team', TagValue: 'payments' }],
  });
  const orders = await create('orders-database', 'Tablespaces of the orders database');
  const sessions = await create('sessions', 'Session cookies in all Regions', { MultiRegion: true });
  const releases = await create('release-signing', 'Signs container images and packages', signing);
  const webhooks = await create('webhooks', 'Authenticates outgoing webhooks', {
    KeySpec: 'HMAC_256',
    KeyUsage: 'GENERATE_VERIFY_MAC',
  });
  const legacy = await create('legacy-reports', 'Exports of the former reporting system');
  const loadTest = await create('load-test', 'Left over from a load test');
  await create('firmware-signing', 'Post-quantum signatures for devices', { ...signing, KeySpec: 'ML_DSA_65' });
  const Message = btoa('sample');
  await Promise.all([
    client.kms('EnableKeyRotation', { KeyId: payments.KeyId, RotationPeriodInDays: 90 }),
    client.kms('EnableKeyRotation', { KeyId: orders.KeyId }),
    client.kms('EnableKeyRotation', { KeyId: sessions.KeyId, RotationPeriodInDays: 180 }),
    client.kms('DisableKey', { KeyId: legacy.KeyId }),
    client.kms('ScheduleKeyDeletion', { KeyId: loadTest.KeyId, PendingWindowInDays: 14 }),
    client.kms('Encrypt', { KeyId: payments.KeyId, Plaintext: Message }),
    client.kms('Encrypt', { KeyId: sessions.KeyId, Plaintext: Message }),
    client.kms('GenerateDataKey', { KeyId: orders.KeyId, KeySpec: 'AES_256' }),
    client.kms('Sign', { KeyId: releases.KeyId, Message, SigningAlgorithm: 'ECDSA_SHA_256' }),
    client.kms('GenerateMac', { KeyId: webhooks.KeyId, Message, MacAlgorithm: 'HMAC_SHA_256' }),
  ]);
}

async function expectAliases(page: Page, ...aliases: string[]): Promise<void> {
  await expect(rows(page, 'Keys').getByRole('link')).toHaveText(aliases);
}

test('the key list is searched, filtered and sorted through its URL', async ({ page, account, cluster }) => {
  await signIn(page, account.admin, '/keys');
  await expect(page.getByText('No keys in us-east-1')).toBeVisible();
  await fill(account);
  await button(page, 'Refresh').click();
  const row = (alias: string) =>
    rows(page, 'Keys').filter({ has: page.getByRole('link', { name: alias, exact: true }) });
  await expect(row('payments')).toContainText(/Enabled.*Symmetric encryption.*Encrypt.*in (3 months|90 days)/);
  await expect(row('load-test')).toContainText(/Pending deletion.*Never.*in 14 days/);
  await review(page, 'key-list');

  await page.getByLabel('Search keys').fill('SIGN');
  await expectAliases(page, 'firmware-signing', 'release-signing');
  await page.getByRole('button', { name: /^Alias/ }).click();
  await expectAliases(page, 'release-signing', 'firmware-signing');
  await choose(page, /^Used/, 'Idle for 30 days');
  await expect(page.getByText('A key that was never used is idle since its creation.')).toBeVisible();
  await expect(page).toHaveURL(/#\/keys\?region=us-east-1&search=SIGN&sort=alias&order=descending&unused=30d$/);

  await choose(page, /^State Any/, 'Disabled');
  await button(page, 'Clear filters').click();
  await page.getByLabel('Tag', { exact: true }).fill('team=payments');
  await expectAliases(page, 'payments');

  await visit(page, '/keys?type=symmetric&rotation=off&search=-reports');
  await expectAliases(page, 'legacy-reports');
  const command = await shownCommand(page, 'kmsd command');
  const listed = await runInShell(cluster, account.admin, command.replace(/^kmsd/, `'${shared().binary}'`));
  expect(listed.match(/alias\/[\w-]+/g)).toEqual(['alias/legacy-reports']);
});

test('the key list has pages', async ({ page, account }) => {
  const names = Array.from({ length: 27 }, (_, index) => `key-${String(index).padStart(2, '0')}`);
  for (const name of names) await createKey(account.admin, name);
  await signIn(page, account.admin, '/keys?page=9');
  await expectAliases(page, ...names.slice(25));
  await button(page, 'Previous page').click();
  await expectAliases(page, ...names.slice(0, 25));
  await button(page, 'Next page').click();
  await expectAliases(page, ...names.slice(25));
  await expect(page).toHaveURL(/#\/keys\?page=2&region=us-east-1$/);
});

test('the key list says what a user may not read', async ({ page, account }) => {
  await createKey(account.admin, 'payments', { Description: markup, Tags: [{ TagKey: 'team', TagValue: 'payments' }] });
  const developer = await account.createUser('developer', ['kms:ListKeys', 'kms:ListAliases', 'kms:DescribeKey']);
  await signIn(page, developer, '/keys');
  await expect(rows(page, 'Keys')).toContainText(markup);
  await expect(rows(page, 'Keys').getByText('No permission')).toHaveCount(2);
  await expect(page.getByRole('link', { name: 'Create key' })).toHaveCount(0);

  await button(page, 'Preferences').click();
  await page.getByRole('dialog').getByLabel('Tags').check();
  await review(page, 'key-list-preferences');
  await button(page, 'Confirm').click();
  await expect(rows(page, 'Keys').getByText('No permission')).toHaveCount(3);
  await review(page, 'key-list-few-rights');

  await page.getByLabel('Tag', { exact: true }).fill('team');
  await expect(page.getByText('you lack kms:ListResourceTags on 1 key')).toBeVisible();
  await expect(page.getByText('No matches')).toBeVisible();
});
