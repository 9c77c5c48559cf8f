import type { Page, Route } from '@playwright/test';
import { expect, markup, policy, review, signIn, skipTime, test, visit, type User } from './harness';
import {
  allow,
  allowAccount,
  button,
  createKey,
  createRole,
  describeKey,
  enterPolicy,
  next,
  pickPrincipal,
  rows,
  runInShell,
  shownCommand,
  storedPolicy,
  submit,
} from './keys';
import { alertWith, beforeNext, failChecks, hold, loseResponse } from './policy-faults';

async function countKeys({ client }: User): Promise<number> {
  return (await client.kms<{ Keys: unknown[] }>('ListKeys', {})).Keys.length;
}

test('an administrator creates a key for an application', async ({ page, account, cluster, balancer }) => {
  const { admin } = account;
  const app = await createRole(cluster, account, 'payments-app');
  const keeper = await createRole(cluster, account, 'key-administrator');
  await createKey(admin, 'orders');
  await signIn(page, admin, '/keys');
  await page.getByRole('link', { name: 'Create key' }).click();
  await expect(page.getByLabel('Rotation period')).toHaveValue('365');
  await review(page, 'key-create-type');

  await next(page, 'Name the key');
  await page.getByLabel('Alias').fill('orders');
  await button(page, 'Next').click();
  await expect(page.getByText('Another key in this Region has this alias.').first()).toBeVisible();
  await page.getByLabel('Alias').fill('payments');
  await page.getByLabel('Description').fill('Card data of the payment service');
  await button(page, 'Add tag').click();
  await page.getByRole('textbox', { name: 'Tag name' }).fill('team');
  await page.getByLabel('Tag value').fill('payments');
  await review(page, 'key-create-name');

  await next(page, 'Choose who has access');
  await pickPrincipal(page, 'Key users', 'payments-app');
  await pickPrincipal(page, 'Key administrators', 'key-administrator');
  await review(page, 'key-create-access');
  await next(page, 'Review and create');
  await expect(rows(page, 'Statements')).toHaveCount(1);
  await review(page, 'key-create-review');

  balancer.loseNextResponse('CreateKey');
  await button(page, 'Create key').click();
  await expect(page.getByRole('heading', { level: 1, name: 'payments' })).toBeVisible();
  expect(await countKeys(admin)).toBe(2);
  const { KeyId } = await describeKey(admin, 'alias/payments');
  expect(await admin.client.kms('GetKeyRotationStatus', { KeyId })).toMatchObject({ RotationPeriodInDays: 365 });
  expect(await admin.client.kms('ListResourceTags', { KeyId })).toMatchObject({ Tags: [{ TagKey: 'team' }] });
  const encrypt = { KeyId, Plaintext: btoa('card') };
  await app.client.kms('Encrypt', encrypt);
  await expect(app.client.kms('DisableKey', { KeyId })).rejects.toMatchObject({ code: 'AccessDeniedException' });
  await expect(keeper.client.kms('Encrypt', encrypt)).rejects.toMatchObject({ code: 'AccessDeniedException' });
  await keeper.client.kms('ScheduleKeyDeletion', { KeyId });
});

test('a failure after CreateKey neither loses the key nor creates another', async ({ page, account, cluster }) => {
  const { admin } = account;
  await signIn(page, admin, '/keys/create');
  await next(page, 'Name the key');
  await page.getByLabel('Alias').fill('payments');
  await page.getByLabel('Description').fill(markup);
  await next(page, 'Choose who has access');
  await next(page, 'Review and create');
  await button(page, 'Edit policy').click();
  await enterPolicy(
    page,
    JSON.stringify({
      Version: '2012-10-17',
      Statement: { Sid: `It's $HOME`, Effect: 'Allow', Principal: { AWS: account.id }, Action: 'kms:*', Resource: '*' },
    }),
  );
  await expect(page.getByText('The policy is valid')).toBeVisible();

  // The commands that the review shows do the same, and so take the alias.
  await runInShell(cluster, admin, await shownCommand(page));
  const scripted = await describeKey(admin, 'alias/payments');
  expect(scripted.Description).toBe(markup);
  expect(await admin.client.kms('GetKeyRotationStatus', { KeyId: scripted.KeyId })).toMatchObject({
    KeyRotationEnabled: true,
  });

  await button(page, 'Create key').click();
  await expect(page.getByText('The key has no alias yet')).toBeVisible();
  await review(page, 'key-create-unfinished');
  await page.getByLabel('Alias').fill('payments-2');
  await button(page, 'Finish setup').click();
  await expect(page.getByRole('heading', { level: 1, name: 'payments-2' })).toBeVisible();
  expect(await countKeys(admin)).toBe(2);
  const { KeyId } = await describeKey(admin, 'alias/payments-2');
  expect(await storedPolicy(admin, KeyId)).toEqual(await storedPolicy(admin, scripted.KeyId));
});

test('a CreateKey that gets no answer can be retried', async ({ page, account, balancer }) => {
  await signIn(page, account.admin, '/keys/create');
  for (const title of ['Name the key', 'Choose who has access', 'Review and create']) await next(page, title);
  // The response is lost after the client's time for automatic retries has run out.
  const expire = async (route: Route) => {
    await skipTime(page, 60_000);
    await route.continue();
  };
  await page.route(`${balancer.url}/`, expire, { times: 1 });
  balancer.loseNextResponse('CreateKey');
  await button(page, 'Create key').click();
  await expect(page.getByText('It is not known whether the key was created')).toBeVisible();
  await button(page, 'Retry').click();
  await expect(page.getByText(/The key [\da-f-]+ is created\./).first()).toBeVisible();
  expect(await countKeys(account.admin)).toBe(1);
});

test('a user with few rights creates a signing key', async ({ page, account }) => {
  const creator = await account.createUser('developer', ['kms:CreateKey', 'kms:PutKeyPolicy', 'kms:DescribeKey'], {
    Effect: 'Allow',
    Action: 'kms:CreateAlias',
    Resource: 'arn:aws:kms:*:*:alias/dev-*',
  });
  await signIn(page, creator, '/keys/create');

  await page.getByRole('radio', { name: /^Signing/ }).check();
  await next(page, 'Name the key');
  await page.getByLabel('Alias').fill('releases');
  await expect(page.getByRole('heading', { name: 'Tags' })).toHaveCount(0);
  await button(page, 'Next').click();
  await expect(page.getByText('You lack kms:CreateAlias for this alias.').first()).toBeVisible();
  await page.getByLabel('Alias').clear();
  await next(page, 'Choose who has access');
  await page.getByRole('combobox', { name: 'Key users' }).fill(`${creator.arn}-typo`);
  await page.keyboard.press('Enter');
  await next(page, 'Review and create');
  await button(page, 'Create key').click();
  await expect(page.getByText('The key is not shared with its users yet')).toBeVisible();
  await button(page, 'Remove developer-typo').click();
  await page.getByRole('combobox', { name: 'Key users' }).fill(creator.arn);
  await page.keyboard.press('Enter');
  await button(page, 'Finish setup').click();
  await expect(page.getByRole('tab')).toHaveText(['Aliases and tags', 'Public key']);
  await expect(page.getByText('Signing, P-256')).toBeVisible();

  await account.admin.client.query('iam', 'DeleteUserPolicy', { UserName: creator.name, PolicyName: 'permissions' });
  await visit(page, '/keys/create');
  await expect(page.getByText('You do not have permission to create keys')).toBeVisible();
});

async function openReview(page: Page, user: User, alias: string): Promise<void> {
  await signIn(page, user, '/keys');
  await page.getByRole('link', { name: 'Create key' }).first().click();
  await next(page, 'Name the key');
  await page.getByLabel('Alias').fill(alias);
  await next(page, 'Choose who has access');
  await next(page, 'Review and create');
}

test('the wizard refuses a policy that hides the key or denies nothing', async ({ page, account }) => {
  await openReview(page, account.admin, 'payments');
  await button(page, 'Edit policy').click();
  const refusal = alertWith(page, 'The key was not created');
  await enterPolicy(page, policy(allow('Blind', account.id, 'kms:Put*')));
  await button(page, 'Create key').click();
  await expect(refusal).toContainText('You would lack kms:DescribeKey');
  await enterPolicy(page, policy(allowAccount(account), { ...allow('Typo', '*', 'kms:Decrpt'), Effect: 'Deny' }));
  await button(page, 'Create key').click();
  await expect(refusal).toContainText('The new Deny has no effect');
  expect(await countKeys(account.admin)).toBe(0);

  await page.getByRole('checkbox', { name: 'Use this policy anyway' }).check();
  await button(page, 'Create key').click();
  await expect(page.getByRole('heading', { level: 1, name: 'payments' })).toBeVisible();
});

test('the wizard refuses a bad tag where it is typed, and asks before Back', async ({ page, account }) => {
  await signIn(page, account.admin, '/keys');
  await page.getByRole('link', { name: 'Create key' }).first().click();
  await next(page, 'Name the key');
  await button(page, 'Add tag').click();
  await page.getByRole('textbox', { name: 'Tag name' }).fill('team');
  await page.getByLabel('Tag value').fill('payments, web');
  await button(page, 'Next').click();
  await expect(page.getByLabel('Tag value')).toBeFocused();
  await expect(page.getByLabel('Tag value')).toHaveAccessibleDescription(/Use only letters/);

  await page.goBack();
  await submit(page, 'Stay');
  await page.getByLabel('Tag value').fill('payments');
  await next(page, 'Choose who has access');
  await page.goBack();
  await submit(page, 'Leave');
  await expect(page.getByRole('heading', { level: 1, name: /^Keys/ })).toBeVisible();
});

test('the wizard calls an unanswered step of the setup unknown', async ({ page, account, balancer }) => {
  await openReview(page, account.admin, 'payments');
  await loseResponse(page, balancer, 'CreateAlias');
  await button(page, 'Create key').click();
  await expect(alertWith(page, 'It is not known whether the key has its alias')).toBeVisible();
  await button(page, 'Finish setup').click();
  await expect(page.getByText('The key payments is created.').first()).toBeVisible();
  expect(await countKeys(account.admin)).toBe(1);
});

test('the wizard reports an unfinished key to a user who has left', async ({ page, account }) => {
  await openReview(page, account.admin, 'payments');
  const creation = await hold(page, 'CreateKey');
  await button(page, 'Create key').click();
  await creation.reached;
  await button(page, 'Cancel').click();
  await expect(page.getByRole('heading', { level: 1, name: 'Review and create' })).toBeVisible();
  await page.goBack();
  await expect(page.getByRole('heading', { level: 1, name: /^Keys/ })).toBeVisible();
  await createKey(account.admin, 'payments');
  creation.release();
  await expect(page.getByText(/CreateKey succeeded\. CreateAlias failed\..*Finish the setup/).first()).toBeVisible();
});

test('the wizard finishes although its node stops between two calls', async ({ page, account, cluster }) => {
  await openReview(page, account.admin, 'payments');
  await beforeNext(page, 'CreateAlias', () => cluster.killLeader());
  await button(page, 'Create key').click();
  await expect(page.getByRole('heading', { level: 1, name: 'payments' })).toBeVisible();
  expect(await countKeys(account.admin)).toBe(1);
});

test('a failed check does not block the wizard', async ({ page, account }) => {
  await openReview(page, account.admin, 'payments');
  await failChecks(page);
  await button(page, 'Edit policy').click();
  await button(page, 'Create key').click();
  await expect(page.getByRole('heading', { level: 1, name: 'payments' })).toBeVisible();
  await expect(page.getByText('The policy could not be checked for mistakes').first()).toBeVisible();
});
