import type { Page } from '@playwright/test';
import { expectFailure, onParameter, onSecret } from './dialogs';
import { expect, policy, signIn, test, visit, type Account } from './harness';
import { allow, button, createKey, openAction, rows, submit } from './keys';
import { isCall } from './policy-faults';
import { openTab, valueCalls } from './values';

async function storedSecret(account: Account): Promise<string> {
  return (await onSecret<{ SecretString: string }>(account, 'GetSecretValue')).SecretString;
}

async function storedParameter(account: Account) {
  return (await onParameter(account, 'GetParameter', { WithDecryption: true })).Parameter;
}

/** Creates the secret shop, and opens the dialog for a new value. */
async function editSecret(page: Page, account: Account, fields: object, load = true): Promise<void> {
  await onSecret(account, 'CreateSecret', { SecretString: JSON.stringify(fields) });
  await signIn(page, account.admin, '/secrets/shop');
  await button(page, 'Store a new value').click();
  if (load) await button(page, 'Load the current value').click();
}

const fieldValue = (page: Page, index: number) => page.getByLabel('Field value').nth(index);

test("a secret's policy locks its author out only after a confirmation", async ({ page, account }) => {
  const deny = (action: string) => policy({ ...allow('Stop', '*', action), Effect: 'Deny' });
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  await signIn(page, account.admin, '/secrets/shop?tab=policy');
  await button(page, 'Edit policy').click();
  await page.getByLabel('Policy document').fill(deny('secretsmanager:DeleteSecret'));
  await submit(page, 'Save');
  await expect(rows(page, 'Statements')).toHaveText([/Stop/]);

  await button(page, 'Edit policy').click();
  await page.getByLabel('Policy document').fill(deny('secretsmanager:*'));
  await expectFailure(page, 'Save', 'You would lose secretsmanager:PutResourcePolicy');
  expect(await storedSecret(account)).toBe('first');
  await page.getByLabel('Use this policy anyway').check();
  await submit(page, 'Save');
  await expect(page.getByText('A Deny statement refuses this').first()).toBeVisible();
  await expect(page.getByText(/ask (for|your)/i)).toHaveCount(0);
});

test('a value under a disabled key stays marked after another key is chosen', async ({ page, account }) => {
  const { KeyId } = await createKey(account.admin, 'old');
  await createKey(account.admin, 'new');
  await onSecret(account, 'CreateSecret', { SecretString: 'first', KmsKeyId: 'alias/old' });
  await account.admin.client.kms('DisableKey', { KeyId });
  await signIn(page, account.admin, '/secrets/shop');
  const warning = 'The current value cannot be read';
  const dialog = await openAction(page, 'Edit description and key');
  await dialog.getByRole('combobox', { name: 'Key' }).fill('new');
  await expect(dialog).toContainText(warning);
  await page.keyboard.press('Tab');
  await submit(page, 'Save');
  await expect(page.getByRole('link', { name: 'alias/new' })).toBeVisible();
  await expect(page.getByText(warning)).toBeVisible();
  await expect(storedSecret(account)).rejects.toThrow();

  await button(page, 'Store a new value').click();
  await page.getByLabel('New value', { exact: true }).fill('second');
  await submit(page, 'Store value');
  await expect(page.getByText(warning)).toHaveCount(0);
  expect(await storedSecret(account)).toBe('second');
});

test('a mistyped rotation function is reported as missing', async ({ page, account }) => {
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  await signIn(page, account.admin, '/secrets/shop?tab=rotation');
  await button(page, 'Set up rotation').click();
  await page.getByLabel('Function').fill('kmsd-random-pasword');
  await expectFailure(page, 'Save', 'There is no such function');
  await page.getByLabel('Function').fill('kmsd-random-password');
  await submit(page, 'Save');
  expect(await onSecret(account, 'DescribeSecret')).toMatchObject({ RotationEnabled: true });
});

test("a parameter's retry asks before it replaces another tab's value", async ({ page, account, balancer }) => {
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'String' });
  await signIn(page, account.admin, '/parameters/shop');
  await button(page, 'Store a new value').click();
  await page.getByLabel('New value', { exact: true }).fill('mine');
  await page.route('/', async (route, request) => {
    if (!isCall(request, 'PutParameter')) return route.fallback();
    await onParameter(account, 'PutParameter', { Value: 'other tab', Overwrite: true });
    return route.fulfill({ status: 502 });
  });
  await expectFailure(page, 'Store value', 'It is not known whether');
  await page.unrouteAll({ behavior: 'wait' });
  await expectFailure(page, 'Store value', 'another tab');
  expect(await storedParameter(account)).toMatchObject({ Value: 'other tab' });
  await page.getByLabel('Store my value even if').check();
  await submit(page, 'Store value');
  expect(await storedParameter(account)).toMatchObject({ Value: 'mine' });
  expect(valueCalls(balancer)).toEqual([]);
});

test('digits that replace null are a string, and a number is marked and stays one', async ({ page, account }) => {
  await editSecret(page, account, { pin: null, port: 1, unset: null });
  await fieldValue(page, 0).fill('1234');
  await fieldValue(page, 1).fill('5432');
  await submit(page, 'Store value');
  expect(await storedSecret(account)).toBe('{"pin":"1234","port":5432,"unset":null}');
  await button(page, 'Show value').click();
  await expect(rows(page, 'Fields')).toHaveText([/^pin\s*1234/, /^port JSON number5432/, /^unset JSON null/]);
});

test("a parameter's earlier version is made current without a form for a value", async ({
  page,
  account,
  balancer,
}) => {
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'SecureString' });
  await onParameter(account, 'PutParameter', { Value: 'second', Overwrite: true });
  await signIn(page, account.admin, '/parameters/shop?tab=history');
  await button(page, 'Show history').click();
  await button(page, 'Make current: version 1').click();
  await expect(page.getByRole('dialog')).toContainText('Store version 1');
  await expect(page.getByLabel('New value', { exact: true })).toHaveCount(0);
  expect(valueCalls(balancer)).toEqual(['GetParameterHistory']);
  await submit(page, 'Make current');
  expect(await storedParameter(account)).toMatchObject({ Value: 'first', Version: 3, Type: 'SecureString' });
});

test('two edits of different fields are both kept, and those of one field need a decision', async ({
  page,
  account,
}) => {
  const theirs = (fields: object) => onSecret(account, 'PutSecretValue', { SecretString: JSON.stringify(fields) });
  await editSecret(page, account, { user: 'old', password: 'old', port: 1 });
  await fieldValue(page, 1).fill('mine');
  await theirs({ user: 'theirs', password: 'old', host: 'db' });
  await expectFailure(page, 'Store value', 'Somebody else has changed the value');
  await button(page, 'Keep both changes').click();
  await submit(page, 'Store value');
  expect(await storedSecret(account)).toBe('{"user":"theirs","password":"mine","host":"db"}');

  await button(page, 'Store a new value').click();
  await button(page, 'Load the current value').click();
  await fieldValue(page, 1).fill('mine again');
  await theirs({ user: 'theirs again', password: 'theirs', host: 'db' });
  await expectFailure(page, 'Store value', 'Somebody else has changed the value');
  await button(page, 'Keep both changes').click();
  await expect(page.getByLabel('Replace their change of password')).toBeVisible();
  await expect(button(page, 'Store value')).toBeDisabled();
  await page.getByLabel('Replace their change of password').check();
  await theirs({ user: 'theirs again', password: 'theirs again', host: 'db' });
  await expectFailure(page, 'Store value', 'Somebody else has changed the value');
  await button(page, 'Keep both changes').click();
  await expect(page.getByLabel('Replace their change of password')).not.toBeChecked();
  await page.getByLabel('Replace their change of password').check();
  await submit(page, 'Store value');
  expect(await storedSecret(account)).toBe('{"user":"theirs again","password":"mine again","host":"db"}');
});

test("keeping the other fields does not replace somebody's new password unasked", async ({ page, account }) => {
  await editSecret(page, account, { user: 'shop', password: 'old' }, false);
  await page.getByLabel('New value', { exact: true }).fill('{"password":"mine"}');
  await onSecret(account, 'PutSecretValue', { SecretString: '{"user":"shop","password":"rotated"}' });
  await button(page, 'Keep the other fields').click();
  await expect(page.getByLabel('Replace their change of password')).not.toBeChecked();
  await expect(button(page, 'Store value')).toBeDisabled();
});

test('fields are lost only after a confirmation', async ({ page, account, balancer }) => {
  await editSecret(page, account, { user: 'shop', password: 'old', host: 'db' }, false);
  await page.getByLabel('New value', { exact: true }).fill('{"password":"new"}');
  await expect(button(page, 'Store value')).toBeDisabled();
  await expect(page.getByLabel('Remove any other fields')).not.toBeChecked();
  expect(valueCalls(balancer)).toEqual([]);
  await button(page, 'Keep the other fields').click();
  await expect(button(page, 'Store value')).toBeEnabled();
  await button(page, 'Remove field user').click();
  await page.getByLabel('Remove the field user').check();
  await button(page, 'Remove field host').click();
  await expect(button(page, 'Store value')).toBeDisabled();
  await page.getByLabel('Remove the fields user and host').check();
  await submit(page, 'Store value');
  expect(await storedSecret(account)).toBe('{"password":"new"}');
});

test("a parameter's new value gets the protection of an earlier version", async ({ page, account, balancer }) => {
  await createKey(account.admin, 'payments');
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'SecureString', KeyId: 'alias/payments' });
  await onParameter(account, 'PutParameter', { Value: 'second', Type: 'String', Overwrite: true });
  await signIn(page, account.admin, '/parameters/shop');
  await button(page, 'Store a new value').click();
  await page.getByLabel('New value', { exact: true }).fill('password');
  await submit(page, 'Store value');
  const history = () => onParameter(account, 'GetParameterHistory');
  expect(await history()).toMatchObject({ Parameters: [{}, {}, { Type: 'SecureString', KeyId: 'alias/payments' }] });

  await onParameter(account, 'PutParameter', { Value: 'public', Type: 'String', Overwrite: true });
  await page.reload();
  await button(page, 'Store a new value').click();
  await expect(page.getByRole('dialog')).toContainText('Version 3 is a SecureString under alias/payments');
  await page.getByLabel('New value', { exact: true }).fill('still public');
  await page.getByRole('radio', { name: 'String', exact: true }).check();
  await submit(page, 'Store value');
  expect(await storedParameter(account)).toMatchObject({ Value: 'still public', Type: 'String' });
  expect(valueCalls(balancer)).toEqual([]);
});

test('a .env file with a typing error is not stored, unless single quotes say so', async ({ page, account }) => {
  await editSecret(page, account, { PORT: 1 });
  await expect(fieldValue(page, 0)).toHaveValue('1');
  await button(page, '.env file').click();
  const file = page.getByLabel('Paste a .env file');
  for (const [text, reason] of [
    ['A=“x”', 'the curly quotes'],
    ['A=x\\', 'the final backslash'],
    ['export A=1 B=2', 'everything after the first ='],
    ['A=${B}\nB=1', 'a reference names a variable'],
  ] as const) {
    await file.fill(text);
    await expect(button(page, 'Store value')).toBeDisabled();
    await expect(page.getByRole('dialog')).toContainText(`Line 1: ${reason}`);
  }
  await file.fill("PORT=2\nA='“x”'\nB='x\\'\nexport C='1 D=2'\nE='${A}'\nF=$HOME");
  await submit(page, 'Store value');
  const fields = { PORT: 2, A: '“x”', B: 'x\\', C: '1 D=2', E: '${A}', F: '$HOME' };
  expect(await storedSecret(account)).toBe(JSON.stringify(fields));
});

test('values fit on a phone, and a space in a folder is no error', async ({ page, account }) => {
  const name = 'THE_PASSWORD_OF_THE_DATABASE';
  await onSecret(account, 'CreateSecret', { SecretString: JSON.stringify({ [name]: 'first-long-password' }) });
  await onSecret(account, 'PutSecretValue', { SecretString: JSON.stringify({ [name]: 'second-long-password' }) });
  await onParameter(account, 'PutParameter', { Name: '/shop/db/host', Value: 'db', Type: 'String' });
  await page.setViewportSize({ width: 375, height: 667 });
  await signIn(page, account.admin, '/secrets/shop');
  await button(page, 'Show value').click();
  const value = page.getByRole('group', { name: `Value of ${name}` }).locator('pre');
  expect((await value.boundingBox())?.height).toBeLessThan(30);
  await openTab(page, 'Versions');
  await page.getByRole('button', { name: /^Compare/ }).click();
  await button(page, 'Read and compare').click();
  await page.getByLabel('Show values').check();
  const box = await page.getByRole('dialog').getByText('second-long-password').boundingBox();
  expect(box && box.x + box.width).toBeLessThan(375);

  await visit(page, '/parameters');
  await page.getByLabel('Folder').fill('my shop');
  await expect(page.getByText('The API cannot search for this term')).toBeVisible();
  await page.getByLabel('Folder').fill('shop / db');
  await expect(rows(page, 'Parameters')).toHaveText([/\/shop\/db\/host/]);
});
