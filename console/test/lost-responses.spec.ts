import type { Page } from '@playwright/test';
import { BlockSubject, ChangeKeyShares, ListBlockedSubjects, ListKeyShares } from '../src/api/admin.gen';
import { expectFailure, onParameter, onSecret, refuse } from './dialogs';
import { expect, signIn, test } from './harness';
import { button, choose, createKey, describeKey, openAction, submit } from './keys';
import { alertWith, isCall, loseResponse } from './policy-faults';
import { openTab } from './values';

const withheld = /It is not known whether the change was made.*did not send it again/;
const undone = 'The change was made, but somebody else has changed it again since.';

/** Lets the next call of an operation take effect, calls `act`, and then answers as a load balancer would. */
async function loseAfter(page: Page, operation: string, act: () => Promise<unknown>, status = 502): Promise<void> {
  let due = true;
  await page.route('**', async (route, request) => {
    if (!due || !isCall(request, operation)) return route.fallback();
    due = false;
    expect((await route.fetch()).status()).toBe(200);
    await act();
    return route.fulfill({ status });
  });
}

test('a key that a colleague has disabled stays so, until the user decides', async ({ page, account: { admin } }) => {
  const { KeyId } = await createKey(admin, 'shop');
  const disable = () => admin.client.kms('DisableKey', { KeyId });
  await disable();
  await signIn(page, admin, `/keys/${KeyId}`);
  await button(page, 'Enable').click();
  await loseAfter(page, 'EnableKey', disable);
  await button(page, 'Enable key').click();
  await expect(alertWith(page, withheld).or(page.getByText('shop is enabled')).first()).toBeVisible();
  expect(await describeKey(admin, KeyId)).toMatchObject({ KeyState: 'Disabled' });
  await submit(page, 'Enable key');
  expect(await describeKey(admin, KeyId)).toMatchObject({ KeyState: 'Enabled' });
});

test('a write that the browser resends by itself is applied once', async ({ page, balancer, account: { admin } }) => {
  const { KeyId } = await createKey(admin, 'shop');
  const disable = () => admin.client.kms('DisableKey', { KeyId });
  await disable();
  await signIn(page, admin, `/keys/${KeyId}`);
  await button(page, 'Enable').click();
  balancer.dropNextResponse('EnableKey', disable);
  await submit(page, 'Enable key');
  const sent = balancer.exchanges.filter(({ operation }) => operation === 'EnableKey');
  expect(sent.map(({ headers }) => headers['amz-sdk-request'])).toEqual(['attempt=1', 'attempt=1']);
  expect(await describeKey(admin, KeyId)).toMatchObject({ KeyState: 'Disabled' });
});

test("an access key stays inactive, also after a load balancer's own 503", async ({ page, account }) => {
  const { client } = account.admin;
  const { accessKeyId: AccessKeyId } = await account.createUser('ada');
  const deactivate = () => client.query('iam', 'UpdateAccessKey', { UserName: 'ada', AccessKeyId, Status: 'Inactive' });
  await deactivate();
  await signIn(page, account.admin, '/users/ada');
  await button(page, `Activate ${AccessKeyId}`).click();
  await loseAfter(page, 'Action=UpdateAccessKey', deactivate, 503);
  await expectFailure(page, 'Activate access key', withheld);
  expect((await client.query('iam', 'ListAccessKeys', { UserName: 'ada' })).text()).toContain('Inactive');
});

test('a right that a colleague has taken from a new user stays away', async ({ page, account: { admin } }) => {
  const attached = async () =>
    (await admin.client.query('iam', 'ListAttachedUserPolicies', { UserName: 'eve' })).list('AttachedPolicies');
  await signIn(page, admin, '/users');
  await page.getByRole('link', { name: 'Add a person' }).click();
  await page.getByLabel('Name', { exact: true }).fill('eve');
  await choose(page, /^Rights in the whole account/, 'Auditor');
  await button(page, 'Review').click();
  await loseAfter(page, 'Action=AttachUserPolicy', async () => {
    const [policy] = await attached();
    await admin.client.query('iam', 'DetachUserPolicy', { UserName: 'eve', PolicyArn: policy?.text('PolicyArn') });
  });
  await button(page, 'Create user').click();
  await expect(alertWith(page, withheld)).toBeVisible();
  expect(await attached()).toEqual([]);
});

test('what a colleague has restored or deleted stays so', async ({ page, account }) => {
  await onSecret(account, 'CreateSecret', { SecretString: 'first', Description: 'old' });
  await signIn(page, account.admin, '/secrets/shop');
  await (await openAction(page, 'Edit description and key')).getByLabel('Description').fill('new');
  await loseAfter(page, 'UpdateSecret', () => onSecret(account, 'UpdateSecret', { Description: 'old' }));
  await expectFailure(page, 'Save', withheld);
  expect(await onSecret(account, 'DescribeSecret')).toMatchObject({ Description: 'old' });
  await submit(page, 'Cancel');

  await signIn(page, account.admin, '/parameters');
  await page.getByRole('link', { name: 'Create parameter' }).first().click();
  await page.getByLabel('Name', { exact: true }).fill('shop');
  await page.getByLabel('Value', { exact: true }).fill('first');
  await loseAfter(page, 'PutParameter', () => onParameter(account, 'DeleteParameter'));
  await button(page, 'Create parameter').click();
  await expect(alertWith(page, withheld)).toBeVisible();
  await expect(onParameter(account, 'GetParameter')).rejects.toMatchObject({ code: 'ParameterNotFound' });
});

test('a share is sent again, and the cluster skips the repeat', async ({ page, account }) => {
  const { client } = account.admin;
  const { KeyId: keyId } = await createKey(account.admin, 'shop');
  const { arn } = await account.createUser('reader');
  const removal = { keyId, who: [{ kind: 'user', name: 'reader' }], remove: true };
  await signIn(page, account.admin, `/keys/${keyId}`);
  await openTab(page, 'Who can use it');
  await button(page, 'Share').click();
  await page.getByRole('dialog').getByLabel('Name or ARN').first().fill(arn);
  await page.keyboard.press('Tab');
  await choose(page, /^Share with/, 'User');
  await loseAfter(page, '/v1/key-shares/change', () => client.admin(ChangeKeyShares, removal));
  await submit(page, 'Share');
  expect((await client.admin(ListKeyShares, { keyId })).shares).toEqual([]);
  await expect(page.getByText(`Share the key shop: ${undone}`).first()).toBeVisible();
  await expect(page.getByRole('status', { name: 'Outcome' })).toBeEmpty();
});

test("a repeated share with an application's role is reported as saved", async ({ page, cluster, account }) => {
  const { KeyId } = await createKey(account.admin, 'shop');
  await createKey(account.admin, 'other');
  await cluster.kmsd(account.admin, 'app', 'create', 'deploy', '--key=other', '--github=shop/api', '--branch=main');
  await signIn(page, account.admin, `/keys/${KeyId}`);
  await openTab(page, 'Who can use it');
  await button(page, 'Share').click();
  await page.getByRole('combobox', { name: 'Name or ARN' }).fill(`arn:aws:iam::${account.id}:role/kmsd-app/deploy`);
  await page.keyboard.press('Tab');
  await loseAfter(page, '/v1/key-shares/change', () => Promise.resolve());
  await submit(page, 'Share');
  await expect(page.getByRole('status', { name: 'Outcome' })).toContainText('is saved, and in effect');
});

test('a skipped repeat does not report what a colleague has undone as true', async ({ page, account: { admin } }) => {
  const { KeyId } = await createKey(admin, 'shop');
  await signIn(page, admin, `/keys/${KeyId}`);
  const schedule = async (meanwhile: () => Promise<unknown>) => {
    await (await openAction(page, 'Schedule deletion')).getByLabel('I understand').check();
    await loseAfter(page, 'ScheduleKeyDeletion', meanwhile);
    await submit(page, 'Schedule deletion');
  };
  await schedule(() => admin.client.kms('CancelKeyDeletion', { KeyId }));
  await expect(page.getByText(`Schedule deletion of shop: ${undone}`).first()).toBeVisible();
  expect(await describeKey(admin, KeyId)).toMatchObject({ KeyState: 'Disabled' });

  await schedule(() => Promise.resolve());
  await expect(page.getByText('The key shop is scheduled for deletion.').first()).toBeVisible();
});

test('a value that a colleague has rolled back is not reported as stored', async ({ page, account }) => {
  const version = async (operation: string, input?: object) =>
    (await onSecret<{ VersionId: string }>(account, operation, input)).VersionId;
  const MoveToVersionId = await version('CreateSecret', { SecretString: 'first' });
  await signIn(page, account.admin, '/secrets/shop');
  await button(page, 'Store a new value').click();
  await page.getByLabel('New value', { exact: true }).fill('mine');
  await loseAfter(page, 'PutSecretValue', async () => {
    const back = { VersionStage: 'AWSCURRENT', MoveToVersionId, RemoveFromVersionId: await version('GetSecretValue') };
    await onSecret(account, 'UpdateSecretVersionStage', back);
  });
  await submit(page, 'Store value');
  await expect(page.getByText(undone).first()).toBeVisible();
  expect(await onSecret(account, 'GetSecretValue')).toMatchObject({ SecretString: 'first' });
});

test('a repeat whose effect cannot be read is not reported as a success', async ({ page, balancer, account }) => {
  const unchecked = page.getByText('Delete shop: The change was made, but the current state could not be checked.');
  const restore = () => onSecret(account, 'RestoreSecret');
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  await signIn(page, account.admin, '/secrets/shop');
  await openAction(page, 'Delete');
  await loseAfter(page, 'DeleteSecret', () => restore().then(() => refuse(page, 'DescribeSecret')));
  await submit(page, 'Delete secret');
  await expect(unchecked.first()).toBeVisible();

  await page.unrouteAll();
  await page.reload();
  await openAction(page, 'Delete');
  await loseResponse(page, balancer, 'DeleteSecret');
  await expectFailure(page, 'Delete secret', /It is not known whether.*Check the current state/);
  await restore();
  await refuse(page, 'DescribeSecret', 'AccessDeniedException');
  await submit(page, 'Delete secret');
  await expect(unchecked.first()).toBeVisible();
  expect(await onSecret(account, 'DescribeSecret')).not.toHaveProperty('DeletedDate');
});

test('a person whom a colleague has blocked again is not reported as unblocked', async ({ page, account }) => {
  const { client } = account.admin;
  const who = { issuer: 'https://id.test', subject: 'carol' };
  const block = () => client.admin(BlockSubject, { ...who, force: true });
  await block();
  await signIn(page, account.admin, '/users');
  await button(page, 'Unblock carol').click();
  await loseAfter(page, '/v1/blocked-subjects/removal', block);
  await expectFailure(page, 'Unblock', /It is not known whether.*blocked them again/);
  expect(await client.admin(ListBlockedSubjects, {})).toMatchObject({ subjects: [who] });
});
