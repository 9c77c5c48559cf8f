import type { Page } from '@playwright/test';
import { ChangeKeyShares, ListKeyShares } from '../src/api/admin.gen';
import { builtIn, expectFailure, onParameter, onSecret, rotationEnded } from './dialogs';
import { expect, policy, signIn, skipTime, test, visit, type Account } from './harness';
import type { Balancer } from './harness/balancer';
import { allow, allowAccount, button, createKey, describeKey, openAction, submit } from './keys';
import { alertWith, isCall, loseResponse } from './policy-faults';
import { openTab } from './values';

/** Submits the open dialog. Its write takes effect, but gets no answer. */
async function submitUnanswered(page: Page, balancer: Balancer, name: string, operation: string): Promise<void> {
  await loseResponse(page, balancer, operation);
  const sent = page.waitForRequest((r) => (r.headers()['x-amz-target'] ?? r.url()).endsWith(operation));
  await button(page.getByRole('dialog'), name).click();
  await sent;
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('It is not known whether');
}

test('the last of several unanswered edits is saved', async ({ page, balancer, account }) => {
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  await signIn(page, account.admin, '/secrets/shop?tab=rotation');
  await button(page, 'Set up rotation').click();
  await page.getByRole('dialog').getByLabel('Function').fill(builtIn(account));
  for (const days of ['7', '90']) {
    await page.getByRole('dialog').getByLabel('Schedule').fill(days);
    await submitUnanswered(page, balancer, 'Save', 'RotateSecret');
    await rotationEnded(account);
  }
  await page.getByRole('dialog').getByLabel('Schedule').fill('7');
  await submit(page, 'Save');
  expect(await onSecret(account, 'DescribeSecret')).toMatchObject({ RotationRules: { AutomaticallyAfterDays: 7 } });
});

test('a retry repeats a change that somebody else has reversed', async ({ page, balancer, account }) => {
  const { client } = account.admin;
  const { KeyId: keyId } = await createKey(account.admin, 'shop');
  await account.createUser('reader');
  const share = () => client.admin(ChangeKeyShares, { keyId, who: [{ kind: 'user', name: 'reader' }], level: 'use' });
  await share();
  await signIn(page, account.admin, `/keys/${keyId}`);
  await openTab(page, 'Who can use it');
  await button(page, 'Remove user reader').click();
  await submitUnanswered(page, balancer, 'Remove', '/v1/key-shares/change');
  await share();
  await submit(page, 'Remove');
  expect((await client.admin(ListKeyShares, { keyId })).shares).toEqual([]);

  const schedule = () => client.kms('ScheduleKeyDeletion', { KeyId: keyId });
  await schedule();
  await page.reload();
  await button(page, 'Cancel deletion').click();
  await submitUnanswered(page, balancer, 'Keep key', 'CancelKeyDeletion');
  await schedule();
  await submit(page, 'Keep key');
  expect(await describeKey(account.admin, keyId)).toMatchObject({ KeyState: 'Disabled' });

  const store = async (operation: string, SecretString: string) =>
    (await onSecret<{ VersionId: string }>(account, operation, { SecretString })).VersionId;
  const first = await store('CreateSecret', 'first');
  const second = await store('PutSecretValue', 'second');
  await signIn(page, account.admin, '/secrets/shop?tab=versions');
  await button(page, `Make current: version ${first}`).click();
  await submitUnanswered(page, balancer, 'Make current', 'UpdateSecretVersionStage');
  const back = { VersionStage: 'AWSCURRENT', MoveToVersionId: second, RemoveFromVersionId: first };
  await onSecret(account, 'UpdateSecretVersionStage', back);
  await submit(page, 'Make current');
  expect(await onSecret(account, 'GetSecretValue')).toMatchObject({ SecretString: 'first' });
});

test("a parameter's policy can be corrected after a lost response", async ({ page, balancer, account }) => {
  const ResourceArn = `arn:aws:ssm:us-east-1:${account.id}:parameter/shop`;
  const text = (Sid: string) => policy({ ...allow(Sid, account.id, 'ssm:GetParameter'), Resource: ResourceArn });
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'String', Tier: 'Advanced' });
  await account.admin.client.json('ssm', 'PutResourcePolicy', { ResourceArn, Policy: text('First') });
  await signIn(page, account.admin, '/parameters/shop');
  await openTab(page, 'Policy');
  await button(page, 'Edit policy').click();
  await page.getByLabel('Policy document').fill(text('Second'));
  await submitUnanswered(page, balancer, 'Save', 'PutResourcePolicy');
  await page.getByLabel('Policy document').fill(text('Third'));
  await submit(page, 'Save');
  const stored = await account.admin.client.json('ssm', 'GetResourcePolicies', { ResourceArn });
  expect(JSON.stringify(stored)).toContain('Third');
});

test("a retry does not take the same user's later version for its own", async ({ page, balancer, account }) => {
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'String' });
  await signIn(page, account.admin, '/parameters/shop');
  await button(page, 'Store a new value').click();
  await page.getByLabel('New value', { exact: true }).fill('mine');
  await submitUnanswered(page, balancer, 'Store value', 'PutParameter');
  await onParameter(account, 'PutParameter', { Value: 'theirs', Overwrite: true });
  await expectFailure(page, 'Store value', 'Somebody else has changed the value');
  expect(await onParameter(account, 'GetParameter')).toMatchObject({ Parameter: { Value: 'theirs' } });
});

test("a value replaces a colleague's after a lost response", async ({ page, balancer, account }) => {
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'String' });
  for (const [list, operation] of Object.entries({ secrets: 'PutSecretValue', parameters: 'PutParameter' })) {
    await signIn(page, account.admin, `/${list}/shop`);
    await button(page, 'Store a new value').click();
    await page.getByLabel('New value', { exact: true }).fill('mine');
    await submitUnanswered(page, balancer, 'Store value', operation);
    if (list === 'secrets') await onSecret(account, operation, { SecretString: 'theirs' });
    else await onParameter(account, operation, { Value: 'theirs', Overwrite: true });
    const dialog = await expectFailure(page, 'Store value', 'Somebody else has changed the value');
    await expect(dialog).not.toContainText('Nothing was stored');
    await page.getByLabel('Replace their value with mine').check();
    await submit(page, 'Store value');
    await expect(page.getByText('The new value of shop is stored.').first()).toBeVisible();
  }
  expect(await onSecret(account, 'GetSecretValue')).toMatchObject({ SecretString: 'mine' });
  expect(await onParameter(account, 'GetParameter')).toMatchObject({ Parameter: { Value: 'mine' } });
});

test('a retry disables or deletes again what somebody else has restored', async ({ page, balancer, account }) => {
  const { admin } = account;
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  await signIn(page, admin, '/secrets/shop');
  await openAction(page, 'Delete');
  await submitUnanswered(page, balancer, 'Delete secret', 'DeleteSecret');
  await onSecret(account, 'RestoreSecret');
  await submit(page, 'Delete secret');
  expect(await onSecret(account, 'DescribeSecret')).toHaveProperty('DeletedDate');

  const { KeyId } = await createKey(admin, 'shop');
  await visit(page, `/keys/${KeyId}`);
  await button(page, 'Disable').click();
  await submitUnanswered(page, balancer, 'Disable key', 'DisableKey');
  await admin.client.kms('EnableKey', { KeyId });
  await submit(page, 'Disable key');
  expect(await describeKey(admin, KeyId)).toMatchObject({ KeyState: 'Disabled' });

  await (await openAction(page, 'Schedule deletion')).getByLabel('I understand').check();
  await submitUnanswered(page, balancer, 'Schedule deletion', 'ScheduleKeyDeletion');
  await admin.client.kms('CancelKeyDeletion', { KeyId });
  await submit(page, 'Schedule deletion');
  expect(await describeKey(admin, KeyId)).toMatchObject({ KeyState: 'PendingDeletion' });
});

/** A node's answer to a call that it has not tried to apply. */
const declined = { status: 503, json: { __type: 'ServiceUnavailableException', message: 'Nothing was done.' } };

/** Drops the next call of an operation before it reaches a node, and calls `act` before the page notices. */
async function dropNext(page: Page, operation: string, act: () => Promise<unknown>, answer: object = declined) {
  let due = true;
  await page.route('/', async (route, request) => {
    if (!due || !isCall(request, operation)) return route.fallback();
    due = false;
    await act();
    return route.fulfill(answer);
  });
}

test('a write that a node has declined is retried, and has certainly failed in the end', async ({ page, account }) => {
  const { KeyId } = await createKey(account.admin, 'shop');
  await signIn(page, account.admin, `/keys/${KeyId}`);
  await button(page, 'Disable').click();
  await dropNext(page, 'DisableKey', () => skipTime(page, 60_000));
  await expectFailure(page, 'Disable key', /The change failed.*Nothing was done/);
  await dropNext(page, 'DisableKey', () => Promise.resolve());
  await submit(page, 'Disable key');
  expect(await describeKey(account.admin, KeyId)).toMatchObject({ KeyState: 'Disabled' });
});

test("an automatic retry does not undo a colleague's change", async ({ page, account }) => {
  const { client } = account.admin;
  const { KeyId } = await createKey(account.admin, 'shop');
  const conflict = /(The change failed|The policy was not saved).*Somebody else has changed/;
  await signIn(page, account.admin, `/keys/${KeyId}`);
  await (await openAction(page, 'Edit description')).getByLabel('Description').fill('mine');
  const describe = () => client.kms('UpdateKeyDescription', { KeyId, Description: 'theirs' });
  await dropNext(page, 'UpdateKeyDescription', describe);
  await expectFailure(page, 'Save', conflict);
  expect(await describeKey(account.admin, KeyId)).toMatchObject({ Description: 'theirs' });
  await submit(page, 'Cancel');

  const text = (Sid: string) => policy(allowAccount(account), allow(Sid, account.id, 'kms:Decrypt'));
  await visit(page, `/keys/${KeyId}/policy`);
  await page.locator('.cm-content').fill(text('Mine'));
  await button(page, 'Review changes').click();
  await dropNext(page, 'PutKeyPolicy', () => client.kms('PutKeyPolicy', { KeyId, Policy: text('Theirs') }));
  await button(page, 'Save policy').click();
  await expect(alertWith(page, conflict)).toBeVisible();
  expect(JSON.stringify(await client.kms('GetKeyPolicy', { KeyId }))).toContain('Theirs');

  // The cluster would recognize a repeat of DeleteAlias, but the first attempt has not arrived.
  const other = await createKey(account.admin, 'other');
  await signIn(page, account.admin, `/keys/${other.KeyId}`);
  await openTab(page, 'Aliases and tags');
  await button(page, 'Delete alias/other').click();
  const move = () => client.kms('UpdateAlias', { AliasName: 'alias/other', TargetKeyId: KeyId });
  await dropNext(page, 'DeleteAlias', move, { status: 502 });
  await expectFailure(page, 'Delete alias', /It is not known whether.*Somebody else has changed/);
  expect(await describeKey(account.admin, 'alias/other')).toMatchObject({ KeyId });
});

test('a retry accepts its own earlier attempt', async ({ page, balancer, account }) => {
  const { VersionId } = await onSecret<{ VersionId: string }>(account, 'CreateSecret', { SecretString: 'first' });
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'String' });
  for (const [list, operation] of Object.entries({ secrets: 'PutSecretValue', parameters: 'PutParameter' })) {
    await signIn(page, account.admin, `/${list}/shop`);
    await button(page, 'Store a new value').click();
    await page.getByLabel('New value', { exact: true }).fill('mine');
    balancer.loseNextResponse(operation);
    // PutParameter has no request token, so only the user repeats it.
    if (list === 'parameters') {
      await expectFailure(page, 'Store value', 'did not send it again');
      await expectFailure(page, 'Store value', 'It is your attempt that got no answer, or');
      await page.getByLabel('Store my value even if').check();
    }
    await submit(page, 'Store value');
    await expect(page.getByText('The new value of shop is stored.').first()).toBeVisible();
  }
  expect(await onParameter(account, 'GetParameter')).toMatchObject({ Parameter: { Value: 'mine', Version: 2 } });

  await visit(page, '/secrets/shop?tab=versions');
  await button(page, `Make current: version ${VersionId}`).click();
  balancer.loseNextResponse('UpdateSecretVersionStage');
  await submit(page, 'Make current');
  expect(await onSecret(account, 'GetSecretValue')).toMatchObject({ SecretString: 'first' });
});

function denyingAliases(account: Account): string {
  const denial = allow('NoAlias', '*', 'kms:DescribeKey', { StringLike: { 'kms:RequestAlias': 'alias/*' } });
  return policy(allowAccount(account), { ...denial, Effect: 'Deny' });
}

test('an alias that may not be used can be deleted, unless it was moved', async ({ page, account }) => {
  const { client } = account.admin;
  const { KeyId } = await createKey(account.admin, 'shop', { Policy: denyingAliases(account) });
  const other = await createKey(account.admin, 'other', { Policy: denyingAliases(account) });
  const move = (TargetKeyId: string) => client.kms('UpdateAlias', { AliasName: 'alias/shop', TargetKeyId });
  await signIn(page, account.admin, `/keys/${KeyId}`);
  await openTab(page, 'Aliases and tags');
  await button(page, 'Delete alias/shop').click();
  await move(other.KeyId);
  await expectFailure(page, 'Delete alias', 'Somebody else has changed alias/shop');
  await move(KeyId);
  await submit(page, 'Delete alias');
  expect(await client.kms('ListAliases', { KeyId })).toMatchObject({ Aliases: [] });
});
