import { createPublicKey, verify } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { Page } from '@playwright/test';
import { expect, markup, policy, review, signIn, test, visit } from './harness';
import {
  allow,
  allowAccount,
  button,
  choose,
  createKey,
  createRole,
  describeKey,
  openAction,
  repeat,
  rows,
  runInShell,
  shownCommand,
  submit,
} from './keys';
import { outlastElection } from './policy-faults';

const openTab = (page: Page, name: string) => page.getByRole('tab', { name, exact: true }).click();

test('a key shows its use, and who would miss it', async ({ page, account, cluster }) => {
  const { admin } = account;
  const app = await createRole(cluster, account, 'payments-app');
  const job = await createRole(cluster, account, 'backup-job');
  const Policy = policy(allowAccount(account), allow('Use', app.arn, ['kms:Encrypt', 'kms:GenerateDataKey']));
  const { KeyId } = await createKey(admin, 'payments', { Description: 'Card data of the payment service', Policy });
  await repeat(12, app.client, 'Encrypt', { KeyId, Plaintext: btoa('card') });
  await repeat(5, app.client, 'GenerateDataKey', { KeyId, KeySpec: 'AES_256' });
  await repeat(1, job.client, 'Encrypt', { KeyId, Plaintext: btoa('card') });
  const state = async () => (await describeKey(admin, KeyId)).KeyState;

  await signIn(page, admin, '/keys');
  await page.getByRole('link', { name: 'payments' }).click();
  await expect(page.getByText('17 successful calls, and 1 that failed')).toBeVisible();
  await expect(rows(page, 'Callers')).toHaveCount(2);
  await review(page, 'key-use');
  await button(page, 'Table').click();
  await button(page, '7 days').click();
  await expect(rows(page, 'Calls over time')).toHaveCount(8); // seven whole days, and today
  await expect(page.getByRole('table', { name: 'Calls over time' }).getByRole('columnheader')).toHaveText([
    /Day/,
    /Encrypt/,
    /GenerateDataKey/,
    /Failed/,
  ]);

  await button(page, 'Disable').click();
  await expect(rows(page.getByRole('dialog'), 'Callers')).toHaveText([/payments-app.*Encrypt, GenerateDataKey17/]);
  await review(page, 'key-disable');
  await cluster.killLeader();
  await button(page, 'Disable key').click();
  await outlastElection(page, 'Disable key', 'The key payments is disabled.');
  expect(await state()).toBe('Disabled');

  const deletion = await openAction(page, 'Schedule deletion');
  await expect(deletion.getByText('1 caller used this key in the last 35 days')).toBeVisible();
  await deletion.getByLabel('Waiting period').fill('6');
  await deletion.getByRole('checkbox').check();
  await expect(button(deletion, 'Schedule deletion')).toBeDisabled();
  await deletion.getByLabel('Waiting period').fill('7');
  await review(page, 'key-delete');
  await submit(page, 'Schedule deletion');
  await expect(page.getByText('This key will be destroyed in 7 days')).toBeVisible();
  await expect(button(page, 'Actions')).toHaveCount(0);

  await button(page, 'Cancel deletion').click();
  await review(page, 'key-cancel-deletion');
  await submit(page, 'Keep key');
  await button(page, 'Enable').click();
  await review(page, 'key-enable');
  await submit(page, 'Enable key');
  expect(await state()).toBe('Enabled');
});

test('a key is rotated and replicated', async ({ page, account, balancer }) => {
  const { KeyId } = await createKey(account.admin, 'sessions', { MultiRegion: true });
  await signIn(page, account.admin, `/keys/${KeyId}?tab=rotation`);
  await expect(page.getByRole('main')).toContainText('Last usedNeverLast rotatedNever');
  await button(page, 'Disable').click();
  await expect(page.getByRole('dialog')).toContainText(/Last usedNever.*Not listed: files/); // a replica may have used it
  await submit(page, 'Cancel');

  await button(page, 'Rotate automatically').click();
  await page.getByLabel('Rotation period').fill('180');
  await review(page, 'key-rotation-period');
  await submit(page, 'Save');
  await expect(page.getByText('Every 180 days', { exact: true })).toBeVisible();

  await button(page, 'Rotate now').click();
  await review(page, 'key-rotate');
  balancer.loseNextResponse('RotateKeyOnDemand');
  await submit(page, 'Rotate');
  await expect(rows(page, 'Past rotations')).toHaveText([/On demand/]);
  await review(page, 'key-rotation');
  await button(page, 'Turn off').click();
  await review(page, 'key-rotation-off');
  await submit(page, 'Turn off');
  await expect(page.getByText('Not scheduled').first()).toBeVisible();

  await openTab(page, 'Regions');
  await button(page, 'Add replica').click();
  await choose(page, /Region of the replica/, 'eu-west-1');
  await review(page, 'key-replicate');
  await submit(page, 'Add');
  await page.getByRole('link', { name: 'eu-west-1' }).click();
  await expect(rows(page, 'Regions')).toHaveText([/^us-east-1Primary/, /^eu-west-1 \(this key\)Replica/]);
  await review(page, 'key-regions');

  await button(page, 'Disable').click();
  await expect(page.getByRole('dialog').getByRole('listitem')).toHaveText(['us-east-1']);
  await review(page, 'key-disable-replica');
});

test('retired material is shown', async ({ page, account, cluster }) => {
  const { admin } = account;
  const { KeyId } = await createKey(admin, 'ledger');
  await admin.client.kms('RotateKeyOnDemand', { KeyId });
  await admin.client.kms('RotateKeyOnDemand', { KeyId });
  await signIn(page, admin, `/keys/${KeyId}?tab=rotation`);
  await expect(rows(page, 'Past rotations')).toHaveText([/Encryption and decryption/, /Decryption only/]);
  await expect(page.getByText('This key has retired material')).toHaveCount(0);

  const printed = await cluster.kmsd(admin, 'key', 'retire-material', KeyId, '--yes', '--json');
  const { keyMaterialIds } = JSON.parse(printed) as { keyMaterialIds: string[] };
  await page.reload();
  await expect(page.getByRole('main').getByRole('listitem').filter({ hasText: 'retired' })).toContainText(
    keyMaterialIds,
  );
  await expect(rows(page, 'Past rotations')).toHaveText([/Encryption and decryption/, /retired/]);
  await review(page, 'key-retired');
});

test('descriptions, aliases and tags are edited, and stay text', async ({ page, account, cluster }) => {
  const { admin } = account;
  const { KeyId } = await createKey(admin, 'payments', {
    Description: markup,
    Tags: [{ TagKey: 'old', TagValue: '' }],
  });
  await signIn(page, admin, `/keys/${KeyId}?tab=names`);
  await expect(page.getByText(markup)).toBeVisible();

  const dialog = await openAction(page, 'Edit description');
  for (const text of [`-it's "$HOME" \`id\` \\ é\n${markup}`, 'file://missing']) {
    await dialog.getByLabel('Description').fill(text);
    await runInShell(cluster, admin, await shownCommand(dialog));
    expect((await describeKey(admin, KeyId)).Description).toBe(text);
  }
  await submit(page, 'Cancel');
  await expect(page.getByText('file://missing')).toBeVisible();
  await openAction(page, 'Edit description');
  await dialog.getByLabel('Description').fill('Card data');
  await review(page, 'key-description');
  await submit(page, 'Save');
  await expect(page.getByText('Card data', { exact: true })).toBeVisible();
  await expect(button(page, 'Actions')).toBeFocused();

  await button(page, 'Add alias').click();
  await dialog.getByLabel('Alias', { exact: true }).fill('payments');
  await page.keyboard.press('Enter');
  await expect(dialog.getByRole('alert')).toContainText('already exists');
  await review(page, 'key-alias');
  await dialog.getByLabel('Alias', { exact: true }).fill('cards');
  await submit(page, 'Add');
  await button(page, 'Delete alias/payments').click();
  await review(page, 'key-alias-delete');
  await submit(page, 'Delete alias');
  await expect(rows(page, 'Aliases')).toHaveText([/^alias\/cards/]);

  await button(page, 'Edit tags').click();
  await button(dialog, 'Remove tag old').click();
  await button(dialog, 'Add tag').click();
  await dialog.getByRole('textbox', { name: 'Tag name' }).fill('cost center');
  await dialog.getByLabel('Tag value').fill('a=b c/é');
  await review(page, 'key-tags');
  const tags = () => admin.client.kms('ListResourceTags', { KeyId });
  await runInShell(cluster, admin, await shownCommand(dialog));
  expect(await tags()).toMatchObject({ Tags: [{ TagKey: 'cost center', TagValue: 'a=b c/é' }] });
  await submit(page, 'Cancel');
  await expect(rows(page, 'Tags')).toContainText('cost center');
  await button(page, 'Edit tags').click();
  await dialog.getByLabel('Tag value').fill('4711');
  await submit(page, 'Save');
  await expect(rows(page, 'Tags')).toHaveText(['cost center4711']);
  await review(page, 'key-names');
});

test('a signing key shows its public key and its grants', async ({ page, account, cluster }) => {
  const { client } = account.admin;
  const pipeline = await createRole(cluster, account, 'release-pipeline');
  const { KeyId } = await createKey(account.admin, 'release-signing', {
    KeySpec: 'ECC_NIST_P256',
    KeyUsage: 'SIGN_VERIFY',
  });
  await client.kms('CreateGrant', { KeyId, Name: 'releases', GranteePrincipal: pipeline.arn, Operations: ['Sign'] });
  const sign = () =>
    pipeline.client.kms<{ Signature: string }>('Sign', {
      KeyId,
      Message: btoa('image'),
      SigningAlgorithm: 'ECDSA_SHA_256',
    });
  const signature = Buffer.from((await sign()).Signature, 'base64');

  await signIn(page, account.admin, `/keys/${KeyId}?tab=public-key`);
  const downloading = page.waitForEvent('download');
  await page.getByRole('link', { name: 'Download' }).click();
  const pem = await readFile(await (await downloading).path(), 'utf8');
  expect(verify('sha256', Buffer.from('image'), createPublicKey(pem), signature)).toBe(true);
  await expect(page.getByRole('group', { name: 'Public key in PEM format' })).toContainText(pem);
  await review(page, 'key-public');

  await button(page, 'Disable').click();
  await expect(rows(page.getByRole('dialog'), 'Callers')).toContainText([/administrator.*GetPublicKey/]);
  await submit(page, 'Cancel');

  await openTab(page, 'Grants');
  await expect(rows(page, 'Grants')).toHaveText([/releases.*release-pipeline.*Sign/]);
  await review(page, 'key-grants');
  await button(page, 'Revoke releases').click();
  await review(page, 'key-revoke');
  await submit(page, 'Revoke');
  await expect(page.getByText('No grants')).toBeVisible();
  await expect(sign()).rejects.toMatchObject({ code: 'AccessDeniedException' });
});

test('a key offers only what a user may do', async ({ page, account, balancer }) => {
  const { KeyId } = await createKey(account.admin, 'payments');
  const user = await account.createUser('on-call', ['kms:DescribeKey', 'kms:DisableKey']);
  await signIn(page, user, `/keys/${KeyId}?tab=names`);
  await expect(page.getByRole('tab')).toHaveText(['What depends on it', 'Aliases and tags', 'Rotation']);
  await expect(page.getByText('No permission')).toHaveCount(5);
  await expect(page.getByRole('button', { name: /^(Actions|Add alias|Edit tags)$/ })).toHaveCount(0);
  await review(page, 'key-few-rights');

  await button(page, 'Disable').click();
  await expect(page.getByRole('dialog')).toContainText(
    'Not checked: last use, last rotation, grants, who can use it, callers, secrets, parameters, KMIP objects (no permission)',
  );
  await expect(page.getByRole('dialog')).not.toContainText(/None|Never|Nobody|No secret|no use/);
  await review(page, 'key-disable-few-rights');
  await submit(page, 'Disable key');
  await expect(page.getByText('Disabled', { exact: true })).toBeVisible();
  await expect(button(page, 'Enable')).toHaveCount(0);
  const reads = balancer.exchanges
    .map(({ operation }) => operation)
    .filter((name) => /^(List|GetKey|\/v1\/key)/.test(name));
  expect(reads, 'calls that would be denied').toEqual([]);

  await visit(page, `/keys/${KeyId}/policy`);
  await expect(page.getByText('You do not have permission to edit this policy')).toBeVisible();
  await visit(page, `/keys/${crypto.randomUUID()}`);
  await expect(page.getByText('Key not found')).toBeVisible();
});
