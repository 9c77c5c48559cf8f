import type { Page } from '@playwright/test';
import { accountMenu, expect, review, signIn, test, visit, type User } from './harness';
import { button, choose, createKey, describeKey, rows, submit } from './keys';
import { openTab } from './values';

function createSecret({ client }: User, Name: string, input: object = {}) {
  return client.json<{ ARN: string }>('secretsmanager', 'CreateSecret', { Name, SecretString: 'value', ...input });
}

function regionMenu(page: Page, region: string) {
  return button(page, `Region: ${region}`);
}

test('Back from a replica shows the primary, and Disable stops that', async ({ page, account: { admin } }) => {
  const { KeyId, Arn } = await createKey(admin, 'sessions', { MultiRegion: true });
  await admin.client.kms('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
  await signIn(page, admin, '/keys');
  const link = page.getByRole('link', { name: 'sessions' });
  await expect(link).toHaveAttribute('href', `#/keys/${KeyId}?region=us-east-1`);
  await visit(page, `/keys/${KeyId}?tab=regions`); // a link without a Region
  await page.getByRole('link', { name: 'eu-west-1', exact: true }).click();
  await expect(page.getByText('eu-west-1 (this key)')).toBeVisible();
  await page.goBack();
  await expect(page.getByText('us-east-1 (this key)')).toBeVisible();
  await button(page, 'Disable').click();
  await page
    .getByRole('dialog')
    .getByRole('button', { name: /^Disable/ })
    .click();
  await expect.poll(async () => (await describeKey(admin, Arn)).KeyState).toBe('Disabled');
});

test("Back from a secret's replica shows the primary", async ({ page, account: { admin } }) => {
  await createSecret(admin, 'db', { AddReplicaRegions: [{ Region: 'eu-west-1' }] });
  await signIn(page, admin, '/secrets/db?tab=replicas');
  await page.getByRole('link', { name: 'eu-west-1', exact: true }).click();
  await expect(page.getByText('This is a replica.')).toBeVisible();
  await page.goBack();
  await expect(rows(page, 'Replicas')).toContainText('eu-west-1');
  await expect(regionMenu(page, 'us-east-1')).toBeVisible();
});

test('a key that was opened by its alias stays that key', async ({ page, account: { admin } }) => {
  const first = await createKey(admin, 'orders');
  const second = await createKey(admin, 'other');
  await signIn(page, admin, '/keys/alias%2Forders?tab=names');
  await expect(page).toHaveURL(new RegExp(`#/keys/${first.KeyId}\\?tab=names&region=us-east-1$`));
  await admin.client.kms('UpdateAlias', { AliasName: 'alias/orders', TargetKeyId: second.KeyId });
  await page.reload();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText(first.KeyId);
});

test('a Region that the cluster does not serve is an error', async ({ page, account: { admin } }) => {
  await page.route('**/config.json', (route) => route.fulfill({ json: { regions: ['eu-west-1'] } }));
  await admin.client.json('secretsmanager', 'CreateSecret', { Name: 'db' }, { region: 'eu-west-1' });
  await signIn(page, admin, '/secrets/db?region=us-east-1');
  await expect(page.getByText('This cluster does not serve the Region us-east-1')).toBeVisible();
  await review(page, 'region-unserved');
  await page.getByRole('link', { name: 'Go to eu-west-1' }).click();
  await expect(rows(page, 'Secrets')).toContainText('db');

  await visit(page, '/audit?region=us-east-1'); // has the events of IAM
  await expect(page.getByText('made or received in us-east-1')).toBeVisible();
});

test('a message stays with its object', async ({ page, account: { admin } }) => {
  await createSecret(admin, 'other');
  await signIn(page, admin, '/secrets/-/create');
  await page.getByLabel('Name', { exact: true }).fill('new');
  await page.getByLabel('Value', { exact: true }).fill('value');
  await button(page, 'Create secret').click();
  await expect(page).toHaveTitle('new | kmsd');
  await expect(button(page, 'Dismiss')).toBeVisible();

  await createKey(admin, 'orders');
  await visit(page, '/keys/alias%2Forders');
  await button(page, 'Disable').click();
  await page
    .getByRole('dialog')
    .getByRole('button', { name: /^Disable/ })
    .click();
  await expect(button(page, 'Enable')).toBeVisible();
  await expect(button(page, 'Dismiss')).toBeVisible();
  await visit(page, '/secrets/other');
  await expect(page).toHaveTitle('other | kmsd');
  await expect(button(page, 'Dismiss')).toBeHidden();
});

test("a secret that is named like the end of another's ARN has its own page", async ({ page, account: { admin } }) => {
  const { ARN } = await createSecret(admin, 'db');
  const lookalike = ARN.replace(/^.*:/, '');
  const heading = page.getByRole('heading', { level: 1 });
  await signIn(page, admin, `/secrets/${lookalike}`);
  await expect(heading).toHaveText('db');

  await createSecret(admin, lookalike, { Description: 'The second' });
  await page.reload();
  await expect(page.getByText('The second')).toBeVisible();
  await expect(heading).toHaveText(lookalike);
  await visit(page, '/');
  await page.getByLabel('Name', { exact: true }).fill(ARN);
  await button(page, 'Open').click();
  await expect(heading).toHaveText('db');
});

test('Open by name follows an ARN into its Region', async ({ page, account: { id, admin } }) => {
  const inIreland = { region: 'eu-west-1' };
  await admin.client.json('ssm', 'PutParameter', { Name: '/shop/url', Value: 'x', Type: 'String' }, inIreland);
  const created = await admin.client.kms<{ KeyMetadata: { KeyId: string } }>('CreateKey', {}, inIreland);
  await admin.client.kms('CreateAlias', { AliasName: 'alias/far', TargetKeyId: created.KeyMetadata.KeyId }, inIreland);
  await signIn(page, admin);
  await page.getByLabel('Name', { exact: true }).fill(`arn:aws:ssm:eu-west-1:${id}:parameter/shop/url`);
  await button(page, 'Open').click();
  await expect(button(page, 'Store a new value')).toBeVisible();
  await expect(regionMenu(page, 'eu-west-1')).toBeVisible();

  await page.goBack();
  await expect(regionMenu(page, 'us-east-1')).toBeVisible();
  await choose(page, /^Type/, 'Key');
  await page.getByLabel('Name', { exact: true }).fill(`arn:aws:kms:eu-west-1:${id}:alias/far`);
  await button(page, 'Open').click();
  await expect(page).toHaveTitle('far | kmsd');
});

test("an address without a Region takes its ARN's", async ({ page, account: { id, admin } }) => {
  const { Arn } = await createKey(admin, 'orders');
  const { ARN } = await createSecret(admin, 'db');
  await admin.client.json('ssm', 'PutParameter', { Name: 'url', Value: 'x', Type: 'String' });
  await signIn(page, admin);
  for (const [list, arn, name] of [
    ['keys', Arn, 'orders'],
    ['secrets', ARN, 'db'],
    ['parameters', `arn:aws:ssm:us-east-1:${id}:parameter/url`, 'url'],
  ] as const) {
    await visit(page, '/keys?region=eu-west-1');
    await expect(regionMenu(page, 'eu-west-1')).toBeVisible();
    await visit(page, `/${list}/${encodeURIComponent(arn)}`);
    await expect(page).toHaveTitle(`${name} | kmsd`);
    await expect(page).toHaveURL(/region=us-east-1$/);
  }
});

test('Sign out asks before it discards a draft', async ({ page, account: { admin } }) => {
  await signIn(page, admin, '/secrets/-/create');
  const value = page.getByLabel('Value', { exact: true });
  await value.fill('my-draft');
  const signOut = async (answer: string) => {
    await accountMenu(page).click();
    await page.getByRole('menuitem', { name: 'Sign out' }).click();
    await button(page.getByRole('dialog', { name: 'Leave this page?' }), answer).click();
  };
  await signOut('Stay');
  await expect(value).toHaveValue('my-draft');
  await signOut('Leave');
  await expect(page.getByText('You have signed out.')).toBeVisible();
});

test('Back, a link and another Region ask before they discard a draft', async ({ page, account: { admin } }) => {
  await createSecret(admin, 'db');
  await signIn(page, admin, '/secrets');
  await page.getByRole('link', { name: 'Create secret' }).click();
  const value = page.getByLabel('Value', { exact: true });
  await value.fill('my-draft');
  const question = page.getByRole('dialog', { name: 'Leave this page?' });
  const ways = [
    () => page.goBack(),
    () => page.getByRole('link', { name: 'Keys', exact: true }).click(),
    async () => {
      await regionMenu(page, 'us-east-1').click();
      await page.getByRole('menuitemcheckbox', { name: 'eu-west-1' }).click();
    },
  ];
  for (const leave of ways) {
    await leave();
    await button(question, 'Stay').click();
    await expect(value).toHaveValue('my-draft');
    await expect(page).toHaveURL(/#\/secrets\/-\/create\?region=us-east-1$/);
  }
  expect(await page.evaluate(() => JSON.stringify([history.state, localStorage, sessionStorage]))).not.toContain(
    'my-draft',
  );
  await visit(page, '/secrets/db');
  await review(page, 'leave');
  await button(question, 'Leave').click();
  await openTab(page, 'Versions');
});

test('Back asks before it discards a removed tag, or a person to block', async ({ page, account: { admin } }) => {
  await createSecret(admin, 'db', { Tags: [{ Key: 'team', Value: 'pay' }] });
  await signIn(page, admin, '/secrets');
  await visit(page, '/secrets/db?tab=tags');
  await button(page, 'Edit tags').click();
  await page.goBack(); // An untouched dialog has nothing to lose.
  await expect(rows(page, 'Secrets')).toContainText('db');
  await page.goForward();
  await button(page, 'Edit tags').click();
  await button(page, 'Remove tag team').click();
  await page.goBack();
  await button(page, 'Stay').click();
  await submit(page, 'Save');
  await expect(page.getByText('No tags')).toBeVisible();

  await visit(page, '/users');
  await button(page, 'Block a person').click();
  await page.getByLabel('Email address or subject').fill('carol');
  await page.getByLabel('Issuer').fill('https://id.test');
  await page.goBack();
  await button(page, 'Stay').click();
  await expect(page.getByLabel('Email address or subject')).toHaveValue('carol');
  await page.getByRole('link', { name: 'See first' }).click(); // The report's address keeps the input.
  await expect(page.getByRole('heading', { level: 1 })).toContainText('carol');
});
