import { isDenied } from '../src/api/errors';
import { expect, markup, policy, review, signIn, test, visit, type User } from './harness';
import { allow, allowAccount, button, choose, createKey, openAction, rows, shownCommand, submit } from './keys';
import { callers, chooseKey, expectAbsent, expectCallers, openTab, shownValue, valueCalls } from './values';

function call<Output = Record<string, string>>({ client }: User, operation: string, input: object) {
  return client.json<Output>('secretsmanager', operation, input);
}

test('a value is fetched only on a click, which is recorded', async ({ page, account, balancer }) => {
  const { admin } = account;
  const Tags = [{ Key: 'team', Value: 'payments' }];
  const AddReplicaRegions = [{ Region: 'eu-west-1' }];
  await call(admin, 'CreateSecret', {
    Name: 'shop/db',
    SecretBinary: '/wAB',
    Description: markup,
    Tags,
    AddReplicaRegions,
  });
  await call(admin, 'PutSecretValue', { SecretId: 'shop/db', SecretString: `hunter2 ${markup}` });
  const ResourcePolicy = policy(allow('PartnerReads', '444455556666', 'secretsmanager:DescribeSecret'));
  await call(admin, 'PutResourcePolicy', { SecretId: 'shop/db', ResourcePolicy });
  await signIn(page, admin, '/secrets');
  await page.getByRole('link', { name: 'shop/db' }).click();

  for (const [tab, table, text] of [
    ['Who can read it', 'Who can use this secret', 'administrator'],
    ['Policy', 'Statements', 'PartnerReads'],
    ['Replicas', 'Replicas', 'In sync'],
    ['Tags', 'Tags', 'payments'],
    ['Versions', 'versions', 'AWSPREVIOUS'],
  ] as const) {
    await openTab(page, tab);
    await expect(rows(page, table).filter({ hasText: text })).toHaveCount(1);
  }
  await expect(page.getByRole('columnheader', { name: 'Author' })).toBeVisible();
  await expect(rows(page, 'versions')).toContainText(['administrator', 'administrator']);
  await review(page, 'secret-versions');
  await openTab(page, 'Value');
  await expect(page.getByText('The value is hidden')).toBeVisible();
  expect(valueCalls(balancer)).toEqual([]);

  await button(page, 'Show value').press('Enter');
  await expect(shownValue(page)).toHaveText(`hunter2 ${markup}`);
  await review(page, 'secret-value');
  await expectCallers(admin, 'GetSecretValue', ['administrator']);
  await page.keyboard.press('Enter');
  await expectAbsent(page, 'hunter2');

  await button(page, 'Show value').click();
  await expect(shownValue(page)).toBeVisible();
  await openTab(page, 'Versions');
  await expectAbsent(page, 'hunter2');
  await rows(page, 'versions')
    .filter({ hasText: 'AWSPREVIOUS' })
    .getByRole('button', { name: /^Show value/ })
    .click();
  await expect(shownValue(page)).toHaveText('/wAB');
  await expect(page.getByRole('dialog')).toContainText('It is binary');
  await visit(page, '/secrets');
  await expect(page).toHaveTitle('Secrets | kmsd');
  await page.goBack();
  await expect(rows(page, 'versions')).toHaveCount(2);
  await expectAbsent(page, '/wAB');
  expect(valueCalls(balancer)).toHaveLength(3);
});

test('an administrator creates a secret under a key, and changes it', async ({ page, account, balancer }) => {
  const { admin } = account;
  await createKey(admin, 'payments');
  await signIn(page, admin, '/secrets');
  await expect(page.getByText('No secrets in us-east-1')).toBeVisible();
  await page.getByRole('link', { name: 'Create secret' }).click();
  await page.getByLabel('Name', { exact: true }).fill('create');
  const value = page.getByLabel('Value', { exact: true });
  await value.fill('first-password');
  await expect(value).toHaveAttribute('spellcheck', 'false');
  await expect(value).toHaveAttribute('autocomplete', 'off');
  await chooseKey(page, 'alias/payments');
  const command = await shownCommand(page);
  expect(command).toMatch(/^aws secretsmanager create-secret --name create --kms-key-id alias\/payments /);
  expect(command).toMatch(/ --secret-string file:\/\/value.txt$/);
  expect(command).not.toContain('first-password');
  await review(page, 'secret-create');
  balancer.loseNextResponse('CreateSecret');
  await button(page, 'Create secret').click();
  await expect(page.getByText('It is not known whether the change was made')).toBeVisible();
  await button(page, 'Create secret').click();
  await expect(page.getByRole('link', { name: 'alias/payments' })).toBeVisible();
  await expectAbsent(page, 'first-password');

  await button(page, 'Show value').click();
  await expect(shownValue(page)).toHaveText('first-password');
  await button(page, 'Store a new value').click();
  await page.getByRole('dialog').getByLabel('New value').fill('second-password');
  expect(await shownCommand(page.getByRole('dialog'))).not.toContain('second-password');
  await submit(page, 'Store value');
  await expectAbsent(page, '-password');

  await openAction(page, 'Edit description and key');
  await page.getByRole('textbox', { name: 'Description' }).fill('The database of the shop');
  await page.getByRole('radio', { name: 'The default key' }).check();
  await review(page, 'secret-edit');
  await submit(page, 'Save');
  await expect(page.getByText('The database of the shop')).toBeVisible();
  expect((await call(admin, 'DescribeSecret', { SecretId: 'create' })).KmsKeyId ?? 'default').not.toContain('payments');
  expect((await call(admin, 'GetSecretValue', { SecretId: 'create' })).SecretString).toBe('second-password');
});

test('the list has folders, pages and a search, and a failed rotation shows its reason', async ({ page, account }) => {
  const { admin } = account;
  const names = Array.from({ length: 27 }, (_, index) => `tenants/${index + 10}/token`);
  await Promise.all(names.map((Name) => call(admin, 'CreateSecret', { Name })));
  await call(admin, 'DeleteSecret', { SecretId: 'tenants/10/token' });
  // The built-in function cannot rotate a binary value.
  await call(admin, 'CreateSecret', { Name: 'shop/seed', SecretBinary: 'AAAA', Description: 'Seeds session IDs' });
  const RotationLambdaARN = `arn:aws:lambda:us-east-1:${account.id}:function:kmsd-random-password`;
  const RotationRules = { AutomaticallyAfterDays: 30 };
  await call(admin, 'RotateSecret', { SecretId: 'shop/seed', RotationLambdaARN, RotationRules });
  await signIn(page, admin, '/secrets');
  await expect(rows(page, 'Secrets')).toHaveText([/tenants\/ 26 secrets/, /shop\/seed/]);
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Secrets (27)');
  await page.getByRole('link', { name: 'tenants/' }).click();
  await expect(rows(page, 'Secrets')).toHaveCount(25);
  await page.getByRole('button', { name: 'Next page' }).click();
  await expect(rows(page, 'Secrets')).toHaveText([/tenants\/36\/token/]);
  await page.getByLabel('Search secrets').fill('tenants/10');
  await expect(page.getByText('No matches')).toBeVisible();
  await choose(page, /^Scheduled for deletion/, 'Show');
  await expect(rows(page, 'Secrets')).toHaveText([/tenants\/10\/token.*Scheduled for deletion/]);
  await page.getByLabel('Folder').clear();
  await page.getByLabel('Search secrets').fill('<session>');
  await expect(rows(page, 'Secrets')).toHaveText([/shop\/seed.*Not finished/]);
  await review(page, 'secret-list');

  await expect.poll(() => callers(admin, 'RotationFailed'), { timeout: 120_000 }).not.toHaveLength(0);
  await page.getByRole('link', { name: 'shop/seed' }).click();
  await openTab(page, 'Rotation');
  await expect(page.getByText('The rotation has failed')).toBeVisible();
  await expect(page.getByText(/createSecret/)).toBeVisible();
  await review(page, 'secret-rotation');

  await visit(page, '/secrets/tenants%2F10%2Ftoken');
  await expect(page.getByText('This secret is scheduled for deletion')).toBeVisible();
  await expect(page.getByRole('button', { name: /^(Actions|Store a new value|Show value)$/ })).toHaveCount(0);
  await visit(page, '/secrets/missing');
  await expect(page.getByText('No such secret', { exact: true })).toBeVisible();
});

test('the key decides who can read, and a refused read is explained', async ({ page, account }) => {
  const { admin } = account;
  const payments = await account.createUser('payments-app', ['secretsmanager:GetSecretValue']);
  const reports = await account.createUser('reports-app', ['secretsmanager:GetSecretValue']);
  const Policy = policy(allowAccount(account), allow('PaymentsDecrypts', payments.arn, 'kms:Decrypt'));
  const key = await createKey(admin, 'payments', { Policy });
  await call(admin, 'CreateSecret', { Name: 'shop/token', SecretString: 'token', KmsKeyId: key.Arn });
  expect(await call(reports, 'GetSecretValue', { SecretId: 'shop/token' }).catch(isDenied)).toBe(true);
  await expectCallers(admin, 'GetSecretValue', ['reports-app']);

  await signIn(page, admin, '/audit?event=GetSecretValue');
  await page.getByRole('button', { name: 'Why?' }).click();
  await expect(page.getByRole('dialog')).toContainText('kms:Decrypt is denied');
  await review(page, 'secret-refused');
  await page.keyboard.press('Escape');
  await page.getByRole('link', { name: /^secret:shop\/token-/ }).click();
  await expect(page).toHaveTitle('shop/token | kmsd');
  await openTab(page, 'Who can read it');
  const readers = rows(page, 'Who can use this secret');
  await expect(readers.filter({ hasText: 'payments-app' })).toContainText('For the KMS key: “PaymentsDecrypts”');
  await expect(readers.filter({ hasText: 'reports-app' })).toHaveCount(0);
});

test('a user with few rights is offered only those', async ({ page, account }) => {
  await call(account.admin, 'CreateSecret', { Name: 'shop/db', SecretString: 'password' });
  const auditor = await account.createUser('auditor', ['secretsmanager:ListSecret*', 'secretsmanager:DescribeSecret']);
  await signIn(page, auditor, '/secrets');
  await expect(page).toHaveTitle('Secrets | kmsd');
  await expect(rows(page, 'Secrets')).toContainText('shop/db');
  await expect(page.getByRole('link', { name: 'Create secret' })).toHaveCount(0);
  await page.getByRole('link', { name: 'shop/db' }).click();
  await expect(page.getByRole('tab')).toHaveText(['Versions', 'Rotation', 'Replicas', 'Tags']);
  await expect(rows(page, 'versions')).toContainText('AWSCURRENT');
  await expect(page.getByRole('button', { name: /^(Actions|Store a new value|Show value)/ })).toHaveCount(0);

  await signIn(page, await account.createUser('shop-app', ['secretsmanager:GetSecretValue']), '/secrets/shop%2Fdb');
  await expect(page.getByRole('tab')).toHaveText(['Value']);
  await button(page, 'Show value').click();
  await expect(shownValue(page)).toHaveText('password');
  await visit(page, '/secrets/-/create');
  await expect(page.getByText('ask for secretsmanager:CreateSecret')).toBeVisible();
  await visit(page, '/secrets');
  await expect(page.getByRole('alert')).toContainText('You do not have permission to see the secrets');
});

test('one of 300 fields is changed, and another removed', async ({ page, account: { admin } }) => {
  const fields = Object.fromEntries(Array.from({ length: 300 }, (_, index) => [`F${index}`, 'old']));
  await call(admin, 'CreateSecret', { Name: 'env', SecretString: JSON.stringify(fields) });
  await signIn(page, admin, '/secrets/env');
  for (const name of ['Store a new value', 'Load the current value', 'Next page', 'Remove field F26'])
    await button(page, name).click();
  await page.getByLabel('Field value').first().fill('new');
  await page.getByLabel('Remove the field F26').check();
  await submit(page, 'Store value');
  const { SecretString } = await call(admin, 'GetSecretValue', { SecretId: 'env' });
  expect(SecretString).toBe(JSON.stringify({ ...fields, F25: 'new', F26: undefined }));
});
