import type { Page } from '@playwright/test';
import { builtIn, expectFailure, onParameter, onSecret, rotationEnded } from './dialogs';
import { expect, signIn, test } from './harness';
import { button, createKey, describeKey, openAction, submit } from './keys';
import { openTab, valueCalls } from './values';

/** Submits the open dialog, and closes it after the refusal. */
async function expectConflict(page: Page, name: string, what: string): Promise<void> {
  await expectFailure(page, name, `Somebody else has changed ${what} meanwhile`);
  await submit(page, 'Cancel');
}

test('a second tab does not undo a change of the rotation', async ({ page, context, account }) => {
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  const rotation = { RotationLambdaARN: builtIn(account), RotationRules: { AutomaticallyAfterDays: 7 } };
  await onSecret(account, 'RotateSecret', rotation);
  await rotationEnded(account);
  await signIn(page, account.admin, '/secrets/shop?tab=rotation');
  await button(page, 'Edit rotation').click();
  await page.getByLabel('Also rotate now').check();
  await expect(button(page, 'Save')).toBeEnabled();

  const other = await context.newPage();
  await other.goto(page.url());
  await button(other, 'Edit rotation').click();
  await other.getByLabel('Schedule').fill('90');
  await submit(other, 'Save');
  await other.close();
  await rotationEnded(account);
  await submit(page, 'Save');
  await rotationEnded(account);
  expect((await onSecret(account, 'DescribeSecret')).RotationRules).toEqual({ AutomaticallyAfterDays: 90 });

  await expect(page.getByText('Every 90 days').first()).toBeVisible();
  await button(page, 'Edit rotation').click();
  await page.getByLabel('Schedule').fill('10');
  await expect(button(page, 'Save')).toBeEnabled();
  await onSecret(account, 'RotateSecret', rotation);
  await expectConflict(page, 'Save', 'the schedule');

  await expect(page.getByText('Every 7 days').first()).toBeVisible();
  await rotationEnded(account);
  await onSecret(account, 'CancelRotateSecret');
  await button(page, 'Rotate now').click();
  await expectConflict(page, 'Rotate now', 'whether rotation is on');
  expect(await onSecret(account, 'DescribeSecret')).toMatchObject({ RotationEnabled: false });
});

test("a secret's dialogs compare only what they overwrite", async ({ page, account, balancer }) => {
  const first = await onSecret<{ VersionId: string }>(account, 'CreateSecret', { SecretString: 'first' });
  await onSecret(account, 'PutSecretValue', { SecretString: 'second' });
  await signIn(page, account.admin, '/secrets/shop?tab=versions');
  await button(page, `Make current: version ${first.VersionId}`).click();
  await onSecret(account, 'PutSecretValue', { SecretString: 'third' });
  await expectConflict(page, 'Make current', 'the current version');

  await (await openAction(page, 'Edit description and key')).getByLabel('Description').fill('mine');
  await onSecret(account, 'UpdateSecret', { Description: 'theirs' });
  await expectConflict(page, 'Save', 'the description');
  await expect(page.getByText('theirs')).toBeVisible();

  await openTab(page, 'Tags');
  await button(page, 'Edit tags').click();
  await button(page, 'Add tag').click();
  await page.getByRole('textbox', { name: 'Tag name' }).fill('mine');
  await onSecret(account, 'TagResource', { Tags: [{ Key: 'other', Value: '' }] });
  await submit(page, 'Save');
  expect((await onSecret(account, 'DescribeSecret')).Tags).toHaveLength(2);
  expect(valueCalls(balancer)).toEqual([]);
});

test('a user who may not describe a secret stores a value without a read', async ({ page, account, balancer }) => {
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  const user = await account.createUser('writer', ['secretsmanager:GetSecretValue', 'secretsmanager:PutSecretValue']);
  await signIn(page, user, '/secrets/shop');
  await button(page, 'Store a new value').click();
  await button(page, 'Load the current value').click();
  await expect(page.getByLabel('New value', { exact: true })).toHaveValue('first');
  await expect(page.getByRole('dialog')).toContainText('will not be noticed');
  await submit(page, 'Store value');
  expect(valueCalls(balancer)).toEqual(['GetSecretValue']);
});

test("a key's dialogs notice a change that was made meanwhile", async ({ page, account, cluster }) => {
  const { admin } = account;
  const { KeyId } = await createKey(admin, 'shop');
  const other = await createKey(admin, 'other');
  await account.createUser('reader');
  await cluster.kmsd(admin, 'key', 'share', KeyId, '--user', 'reader', '--only', 'encrypt');
  await signIn(page, admin, `/keys/${KeyId}`);
  await (await openAction(page, 'Edit description')).getByLabel('Description').fill('mine');
  await admin.client.kms('UpdateKeyDescription', { KeyId, Description: 'theirs' });
  await expectConflict(page, 'Save', 'the description');
  await expect(page.getByText('theirs')).toBeVisible();

  await openTab(page, 'Rotation');
  await button(page, 'Rotate automatically').click();
  await admin.client.kms('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
  await expectConflict(page, 'Save', 'the automatic rotation');
  await expect(page.getByText('Every 90 days').first()).toBeVisible();

  await openTab(page, 'Who can use it');
  await button(page, 'Remove user reader').click();
  await cluster.kmsd(admin, 'key', 'share', KeyId, '--user', 'reader');
  await expectConflict(page, 'Remove', 'the share of user reader');
  await expect(button(page, 'Remove user reader')).toBeVisible();

  await openTab(page, 'Aliases and tags');
  await button(page, 'Delete alias/shop').click();
  await admin.client.kms('UpdateAlias', { AliasName: 'alias/shop', TargetKeyId: other.KeyId });
  await expectConflict(page, 'Delete alias', 'alias/shop');
  expect(await describeKey(admin, 'alias/shop')).toMatchObject({ KeyId: other.KeyId });
});

test('a parameter that was created again is not overwritten or deleted', async ({ page, account, balancer }) => {
  const recreate = async (Value: string) => {
    await onParameter(account, 'DeleteParameter');
    await onParameter(account, 'PutParameter', { Value, Type: 'String', Description: Value });
  };
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'String' });
  await signIn(page, account.admin, '/parameters/shop');
  await button(page, 'Store a new value').click();
  await page.getByLabel('New value', { exact: true }).fill('mine');
  await recreate('second');
  await expectConflict(page, 'Store value', 'the value');
  await expect(page.getByText('second', { exact: true })).toBeVisible();

  await (await openAction(page, 'Delete')).getByLabel('To confirm').fill('shop');
  await recreate('third');
  await expectConflict(page, 'Delete parameter', 'the parameter');
  expect((await onParameter(account, 'GetParameter')).Parameter.Value).toBe('third');
  expect(valueCalls(balancer)).toEqual([]);
});

test('an inactive access key is not deleted after somebody has activated it', async ({ page, account }) => {
  const { client } = account.admin;
  const { accessKeyId: AccessKeyId } = await account.createUser('ada');
  const set = (Status: string) => client.query('iam', 'UpdateAccessKey', { UserName: 'ada', AccessKeyId, Status });
  const listed = async () => (await client.query('iam', 'ListAccessKeys', { UserName: 'ada' })).text();
  await set('Inactive');
  await signIn(page, account.admin, '/users/ada');
  await button(page, `Delete ${AccessKeyId}`).click();
  await set('Active');
  await expectFailure(page, 'Delete access key', 'Somebody else has changed the status');
  expect(await listed()).toContain(AccessKeyId);
  await set('Inactive');
  await submit(page, 'Delete access key');
  expect(await listed()).not.toContain(AccessKeyId);
});
