import { writeFileSync } from 'node:fs';
import { expect, markup, review, signIn, test, visit, type User } from './harness';
import { button, choose, createKey, rows, runInShell, shownCommand, submit } from './keys';
import { chooseKey, expectAbsent, expectCallers, openTab, shownValue, valueCalls } from './values';

function call<Output>({ client }: User, operation: string, input: object) {
  return client.json<Output>('ssm', operation, input);
}

function put(user: User, Name: string, Value: string, more: object = {}) {
  return call(user, 'PutParameter', { Name, Value, Type: 'String', ...more });
}

test('not even a plain value is fetched before a click', async ({ page, account, balancer }) => {
  const { admin } = account;
  await put(admin, '/shop/db/host', 'old.db.test', { Tags: [{ Key: 'team', Value: 'payments' }] });
  await put(admin, '/shop/db/host', `new.db.test${markup}`, { Overwrite: true, Description: markup });
  await call(admin, 'LabelParameterVersion', { Name: '/shop/db/host', ParameterVersion: 1, Labels: ['live'] });
  await put(admin, '/shop/db/password', 'password', { Type: 'SecureString', Description: 'Of the user shop' });
  await put(admin, '/shopping/hosts', 'a,b', { Type: 'StringList' });
  const byPath = { Effect: 'Allow', Action: 'ssm:GetParametersByPath', Resource: 'arn:aws:ssm:*:*:parameter/shop' };
  await account.createUser('shop-app', byPath);
  await signIn(page, admin, '/parameters');
  const names = page.getByRole('table', { name: 'Parameters' }).getByRole('link');
  await expect(names).toHaveText(['/shop/', '/shopping/hosts']);
  await review(page, 'parameter-list');
  await page.getByLabel('Folder').fill('shop/');
  await expect(names).toHaveText(['/shop/db/']);
  await names.click();
  await expect(names).toHaveText(['/shop/db/host', '/shop/db/password']);
  await page.getByLabel('Search parameters').fill('host');
  await expect(names).toHaveText(['/shop/db/host']);
  await names.click();

  await openTab(page, 'Who can read it');
  await expect(rows(page, 'Who can use this parameter')).toHaveCount(2);
  for (const path of [/path \/$/, /path \/shop\/$/]) {
    await choose(page, /^How it is read/, path);
    await expect(page.getByRole('table', { name: 'Who can use this path' })).toContainText('administrator');
  }
  await choose(page, /^How it is read/, /path \/shop$/);
  await expect(rows(page, 'Who can use this path').filter({ hasText: 'shop-app' })).toHaveCount(1);
  await review(page, 'parameter-access');
  await openTab(page, 'Tags');
  await expect(rows(page, 'Tags')).toContainText('payments');
  await openTab(page, 'Policy');
  await expect(page.getByText('No resource policy')).toBeVisible();
  await openTab(page, 'History');
  await expect(button(page, 'Show history')).toBeVisible();
  expect(valueCalls(balancer)).toEqual([]);

  await button(page, 'Show history').click();
  await expect(rows(page, 'versions')).toHaveText([/^2/, /^1live/]);
  await expectAbsent(page, 'db.test');
  await review(page, 'parameter-history');
  await button(page, 'Show value of version 1').click();
  await expect(shownValue(page)).toHaveText('old.db.test');
  await page.keyboard.press('Escape');
  await expectAbsent(page, 'db.test');
  await openTab(page, 'Value');
  await button(page, 'Show value').click();
  await expect(shownValue(page)).toHaveText(`new.db.test${markup}`);
  expect(valueCalls(balancer)).toEqual(['GetParameterHistory', 'GetParameter', 'GetParameter']);
  await expectCallers(admin, 'GetParameter', ['administrator', 'administrator']);

  await page.getByRole('main').getByRole('link', { name: 'Audit events' }).last().click();
  await expectAbsent(page, 'db.test');
  await page.getByRole('link', { name: 'parameter/shop/db/host' }).first().click();
  await expect(page).toHaveTitle('/shop/db/host | kmsd');
});

test('a new value keeps the key and the tier, also with the shown command', async ({
  page,
  account,
  cluster,
}, info) => {
  const { admin } = account;
  const key = await createKey(admin, 'payments');
  await signIn(page, admin, '/parameters/-/create');
  await page.getByLabel('Name', { exact: true }).fill('shop/token');
  await page.getByLabel('Value', { exact: true }).fill('first-token');
  await chooseKey(page, 'alias/payments');
  await page.getByRole('radio', { name: 'Advanced' }).check();
  await review(page, 'parameter-create');
  await button(page, 'Create parameter').click();
  await expect(page).toHaveTitle('/shop/token | kmsd');

  await button(page, 'Store a new value').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('New value').fill('second-token');
  await dialog.getByLabel('Description').fill("The provider's token");
  const command = await shownCommand(dialog);
  expect(command).not.toContain('second-token');
  await review(page, 'parameter-update');
  await submit(page, 'Store value');
  await expect(page.getByText("The provider's token")).toBeVisible();
  await expectAbsent(page, '-token');
  writeFileSync(info.outputPath('value.txt'), 'third-token');
  await runInShell(cluster, admin, `cd '${info.outputDir}'; ${command}`);
  const history = await call(admin, 'GetParameterHistory', { Name: '/shop/token', WithDecryption: true });
  const kept = { KeyId: 'alias/payments', Tier: 'Advanced' };
  const values = ['first-token', 'second-token', 'third-token'];
  expect(history).toMatchObject({ Parameters: values.map((Value) => ({ ...kept, Value })) });

  await admin.client.kms('DisableKey', { KeyId: key.KeyId });
  await button(page, 'Show value').click();
  await expect(page.getByRole('alert')).toContainText('is disabled');
});

test('a user with few rights is offered only those', async ({ page, account }) => {
  await put(account.admin, 'region', 'north');
  await signIn(
    page,
    await account.createUser('auditor', ['ssm:DescribeParameters', 'ssm:ListTagsForResource']),
    '/parameters',
  );
  await page.getByRole('link', { name: 'region', exact: true }).click();
  await expect(page.getByRole('tab')).toHaveText(['Tags']);
  await expect(button(page, 'Store a new value')).toHaveCount(0);
  await visit(page, '/parameters/missing');
  await expect(page.getByText('No such parameter', { exact: true })).toBeVisible();

  await signIn(page, await account.createUser('shop-app', ['ssm:GetParameter']), '/parameters/region');
  await expect(page.getByRole('tab')).toHaveText(['Value']);
  await button(page, 'Show value').click();
  await expect(shownValue(page)).toHaveText('north');
});
