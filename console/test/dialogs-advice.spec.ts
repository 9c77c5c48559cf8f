import { writeFileSync } from 'node:fs';
import { CreateAccount } from '../src/api/admin.gen';
import { builtIn, expectFailure, onSecret } from './dialogs';
import { expect, policy, review, signIn, test } from './harness';
import {
  allow,
  allowAccount,
  button,
  choose,
  createKey,
  openAction,
  rows,
  runInShell,
  shownCommand,
  submit,
} from './keys';
import { loseResponse } from './policy-faults';
import { callers, openTab } from './values';

test('a failed rotation is given up, and the field is corrected', async ({ page, balancer, account }) => {
  await onSecret(account, 'CreateSecret', { SecretString: '{"TOKEN":"first"}' });
  await onSecret(account, 'RotateSecret', { RotationLambdaARN: builtIn(account) });
  await expect.poll(() => callers(account.admin, 'RotationFailed'), { timeout: 120_000 }).not.toHaveLength(0);
  await signIn(page, account.admin, '/secrets/shop?tab=rotation');
  await button(page, 'Edit rotation').click();
  await expect(page.getByRole('dialog')).toContainText('it needs the field password');
  await page.getByLabel('Function').fill('kmsd-random-password:TOKEN');
  await page.getByLabel('Also rotate now').check();
  await expect(button(page, 'Save')).toBeDisabled();
  await page.getByLabel('Give up the unfinished rotation').check();
  await review(page, 'secret-rotation-unfinished');
  await loseResponse(page, balancer, 'UpdateSecretVersionStage');
  await expectFailure(page, 'Save', 'UpdateSecretVersionStage got no answer');
  await submit(page, 'Save');
  const value = async () => (await onSecret<{ SecretString: string }>(account, 'GetSecretValue')).SecretString;
  await expect.poll(value).toMatch(/^{"TOKEN":"\w{32}"}$/);
});

test('a replica leaves out a deleted user, and copies no outdated policy', async ({ page, account }) => {
  const { client } = account.admin;
  const leaver = (await client.query('iam', 'CreateUser', { UserName: 'leaver' })).child('User');
  const reader = await account.createUser('reader');
  const kept = [allowAccount(account), allow('Leaver', leaver.text('Arn'), 'kms:Decrypt')];
  const Policy = policy(...kept, allow('Reader', reader.arn, 'kms:Decrypt'));
  const { KeyId } = await createKey(account.admin, 'shop', { MultiRegion: true, Policy });
  await signIn(page, account.admin, `/keys/${KeyId}?tab=regions`);
  await button(page, 'Add replica').click();
  await choose(page, /Region of the replica/, 'eu-west-1');
  await client.kms('PutKeyPolicy', { KeyId, Policy: policy(...kept) });
  await client.query('iam', 'DeleteUser', { UserName: 'leaver' });
  await button(page, 'Add').click();
  await expect(page.getByRole('dialog')).toContainText('Somebody else has changed the key policy');
  await expect(page.getByRole('dialog')).toContainText(`leaves them out: ${leaver.text('UserId')} (in Leaver)`);
  await submit(page, 'Add');
  const copy = await client.kms<{ Policy: string }>('GetKeyPolicy', { KeyId }, { region: 'eu-west-1' });
  expect(JSON.parse(copy.Policy)).toMatchObject({ Statement: [{ Sid: allowAccount(account).Sid }] });
});

test('a secret with replicas says how to delete it', async ({ page, account, cluster }) => {
  await onSecret(account, 'CreateSecret', { SecretString: 'first', AddReplicaRegions: [{ Region: 'eu-west-1' }] });
  await signIn(page, account.admin, '/secrets/shop');
  const dialog = await openAction(page, 'Delete');
  await expect(button(dialog, 'Delete secret')).toBeDisabled();
  await runInShell(cluster, account.admin, await shownCommand(dialog));
  await page.reload();
  await openAction(page, 'Delete');
  await submit(page, 'Delete secret');
});

test('the command for a new value replaces all fields, as the dialog does', async ({
  page,
  account,
  cluster,
}, info) => {
  await onSecret(account, 'CreateSecret', { SecretString: '{"old":"1"}' });
  await signIn(page, account.admin, '/secrets/shop');
  await button(page, 'Store a new value').click();
  const command = await shownCommand(page.getByRole('dialog'), 'kmsd command');
  writeFileSync(info.outputPath('value.txt'), '{"new":"2"}');
  await runInShell(cluster, account.admin, `cd '${info.outputDir}'; ${command}`);
  expect(await onSecret(account, 'GetSecretValue')).toMatchObject({ SecretString: '{"new":"2"}' });
});

test('an alias moves only to a key of its type', async ({ page, account }) => {
  const { KeyId } = await createKey(account.admin, 'shop', { KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' });
  await account.admin.client.kms('CreateAlias', { AliasName: 'alias/shop-old', TargetKeyId: KeyId });
  await createKey(account.admin, 'new-signing', { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
  await createKey(account.admin, 'new-agreement', { KeySpec: 'ECC_NIST_P256', KeyUsage: 'KEY_AGREEMENT' });
  await signIn(page, account.admin, `/keys/${KeyId}`);
  await openTab(page, 'Aliases and tags');
  await button(page, 'Move alias/shop').click();
  await page.getByLabel('New key').fill('new');
  await expect(page.getByRole('option', { name: /^alias\// })).toHaveText([/new-signing/]);
  await page.getByLabel('New key').fill('new-agreement');
  await expect(page.getByRole('dialog')).toContainText('Choose a key of the same type: Signing.');
  await expect(button(page, 'Move alias')).toBeDisabled();
});

test('a backslash in a field is shown as it is', async ({ page, account }) => {
  await onSecret(account, 'CreateSecret', { SecretString: JSON.stringify({ port: '1', path: 'a\r\nb' }) });
  await signIn(page, account.admin, '/secrets/shop?tab=versions');
  for (const hasReturn of [true, false]) {
    await button(page, 'Store a new value').click();
    await button(page, 'Load the current value').click();
    await expect(page.getByRole('textbox', { name: 'Field name' })).toHaveCount(2);
    await expect(page.getByText('The value has carriage returns')).toHaveCount(Number(hasReturn));
    if (hasReturn) await onSecret(account, 'PutSecretValue', { SecretString: '{"port":1,"path":"C:\\\\root"}' });
    await submit(page, 'Cancel');
  }
  await page.getByRole('button', { name: /^Compare/ }).click();
  await button(page, 'Read and compare').click();
  await page.getByLabel('Show values').check();
  await expect(rows(page, 'Differences')).toHaveText([/"1"1$/, /bC:\\root$/]);
});

test('a share can be removed on a phone', async ({ page, account, cluster }) => {
  const { KeyId } = await createKey(account.admin, 'shop');
  await account.createUser('reader');
  await cluster.kmsd(account.admin, 'key', 'share', KeyId, '--user', 'reader');
  await page.setViewportSize({ width: 375, height: 667 });
  await signIn(page, account.admin, `/keys/${KeyId}?tab=access`);
  await expect(rows(page, 'Shares')).toContainText('reader');
  const box = await button(page, 'Remove user reader').boundingBox();
  expect(box && box.x + box.width).toBeLessThan(375);
});

test('the root user is not sent to an administrator', async ({ page, cluster }) => {
  const root = await (await cluster.root()).admin(CreateAccount, {});
  const client = await cluster.client(root);
  const owner = await cluster.createUser(client, 'owner');
  const input = { Policy: policy(allow('Owner', owner.arn, 'kms:*')), BypassPolicyLockoutSafetyCheck: true };
  const { KeyMetadata } = await client.kms<{ KeyMetadata: { KeyId: string } }>('CreateKey', input);
  await signIn(page, root, `/keys/${KeyMetadata.KeyId}`);
  await expect(page.getByRole('alert')).toContainText('Not even the root user is allowed this');
});
