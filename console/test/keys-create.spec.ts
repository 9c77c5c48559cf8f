import type { Route } from '@playwright/test';
import { expect, markup, review, signIn, skipTime, test, visit, type User } from './harness';
import {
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
} from './keys';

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
  await expect(page.getByText('The key is created.')).toBeVisible();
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
