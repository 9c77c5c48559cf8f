import type { Page } from '@playwright/test';
import { isDenied } from '../../src/api/errors';
import { expect, policy, review, visit, type User } from '../harness';
import { allow, button, openAction, rows, shownCommand, submit } from '../keys';
import { expectAbsent, openTab, valueCalls } from '../values';
import { firstValue, type Shop } from './shop';

const secretPage = '/secrets/shop%2Fdb';

async function act(page: Page, opener: string, confirmation = opener): Promise<void> {
  await button(page, opener).click();
  await submit(page, confirmation);
}

export async function editSecret({ page, cluster, balancer }: Shop, user: User): Promise<void> {
  const stored = () => cluster.kmsd(user, 'secret', 'get', 'shop/db');
  const dialog = page.getByRole('dialog');
  await visit(page, secretPage);
  await button(page, 'Store a new value').click();
  await dialog.getByLabel('New value').fill('{"user":"shop');
  await expect(dialog).toContainText('is not valid JSON');
  expect(valueCalls(balancer)).toEqual([]);
  await button(page, 'Load the current value').click();
  await dialog.getByLabel('Field value').nth(1).fill('swordfish');
  await button(dialog, '.env file').click();
  await dialog.getByLabel('Paste a .env file').fill('# settings\nexport PORT=54 # TCP\nPORT=${PORT}32\n');
  await expect(dialog).toContainText('Line 3: a reference names a variable of this file');
  await dialog.getByRole('checkbox', { name: 'Expand references' }).check();
  await button(dialog, 'Fields').click();
  await page.keyboard.press('Escape');
  await review(page, 'secret-fields');
  await user.client.json('secretsmanager', 'PutSecretValue', { SecretId: 'shop/db', SecretString: 'theirs' });
  await button(dialog, 'Store value').click();
  await expect(dialog).toContainText('Somebody else has changed the value meanwhile');
  expect(await stored()).toBe('theirs');
  await dialog.getByLabel('Replace their value with mine').check();
  await submit(page, 'Store value');
  await expect(page.getByText('The new value of shop/db is stored.').first()).toBeVisible();
  expect(await stored()).toBe('{"user":"shop","password":"swordfish","id":12345678901234567890,"PORT":"5432"}');

  await openTab(page, 'Versions');
  const oldest = rows(page, 'versions').nth(2);
  await oldest.getByRole('button', { name: /^Compare/ }).click();
  await button(dialog, 'Read and compare').click();
  await expect(rows(dialog, 'Differences')).toHaveText([/password.*Differs/, /PORT.*Only in current/, /Same/, /Same/]);
  await expectAbsent(page, 'swordfish');
  await review(page, 'secret-compare');
  await dialog.getByLabel('Show values').check();
  await expect(dialog).toContainText('swordfish');
  await page.keyboard.press('Escape');
  await oldest.getByRole('button', { name: /^Make current/ }).click();
  await submit(page, 'Make current');
  expect(await stored()).toBe(firstValue);
  expect(valueCalls(balancer)).toHaveLength(3);
}

async function editTagsAndPolicy(page: Page, statement: object): Promise<void> {
  await openTab(page, 'Tags');
  await button(page, 'Edit tags').click();
  await button(page, 'Add tag').click();
  await page.getByRole('textbox', { name: 'Tag name' }).fill('team');
  await submit(page, 'Save');
  await expect(rows(page, 'Tags')).toContainText('team');
  await button(page, 'Edit tags').click();
  await act(page, 'Remove tag team', 'Save');
  await expect(rows(page, 'Tags')).toContainText('No tags');
  await openTab(page, 'Policy');
  await button(page, 'Edit policy').click();
  await page.getByLabel('Policy document').fill(policy(statement));
  await review(page, 'value-policy');
  await submit(page, 'Save');
  await expect(rows(page, 'Statements')).toContainText('Partner');
  await button(page, 'Edit policy').click();
  await page.getByLabel('Policy document').clear();
  await submit(page, 'Delete policy');
  await expect(page.getByText('No resource policy')).toBeVisible();
}

export async function manageSecret({ page, cluster }: Shop, user: User): Promise<void> {
  await editTagsAndPolicy(page, allow('Partner', '444455556666', 'secretsmanager:DescribeSecret'));
  await openTab(page, 'Tags');
  await button(page, 'Edit tags').click();
  await button(page, 'Add tag').click();
  await page.getByRole('textbox', { name: 'Tag name' }).fill('owner');
  await user.client.json('secretsmanager', 'TagResource', {
    SecretId: 'shop/db',
    Tags: [{ Key: 'owner', Value: 'theirs' }],
  });
  await button(page, 'Save').click();
  await expect(page.getByText('Somebody else has changed the tag owner')).toBeVisible();
  await submit(page, 'Cancel');
  await openAction(page, 'Delete');
  await submit(page, 'Delete secret');
  await act(page, 'Restore', 'Restore secret');
  await openTab(page, 'Value');
  expect(await cluster.kmsd(user, ...(await shownCommand(page, 'kmsd command')).split(' ').slice(1))).toBe(firstValue);
  await openTab(page, 'Rotation');
  await button(page, 'Set up rotation').click();
  await page.getByLabel('Function').fill('kmsd-random-password');
  await page.getByLabel('Also rotate now').check();
  await review(page, 'secret-rotation-dialog');
  await submit(page, 'Save');
  await expect.poll(() => cluster.kmsd(user, 'secret', 'get', 'shop/db')).not.toContain('hunter2');
  await act(page, 'Turn off rotation');
  await expect(button(page, 'Set up rotation')).toBeVisible();
}

export async function editParameter({ page, cluster, account, KeyId }: Shop, user: User): Promise<void> {
  const Name = '/shop/token';
  await visit(page, '/parameters/shop%2Ftoken');
  await button(page, 'Store a new value').click();
  await page.getByRole('dialog').getByLabel('New value').fill('mine');
  await page.route('/', async (route) => {
    const racing = route.request().headers()['x-amz-target']?.endsWith('PutParameter');
    if (racing) await user.client.json('ssm', 'PutParameter', { Name, Value: 'theirs', Overwrite: true });
    await route.continue();
  });
  await submit(page, 'Store value');
  await expect(page.getByText('somebody else stored one at the same moment').first()).toBeVisible();
  await page.unrouteAll({ behavior: 'wait' });
  await page.reload();
  await openTab(page, 'History');
  await button(page, 'Show history').click();
  await button(page, 'Make current: version 1').click();
  await submit(page, 'Make current');
  expect(await cluster.kmsd(user, 'parameter', 'get', `${Name}:4`)).toBe('first');
  expect(await cluster.kmsd(user, 'parameter', 'list', '/shop', '--json')).toContain(KeyId);
  await editTagsAndPolicy(page, {
    ...allow('Partner', '444455556666', 'ssm:GetParameter'),
    Resource: `arn:aws:ssm:us-east-1:${account.id}:parameter${Name}`,
  });

  await visit(page, '/parameters/noise%2F0');
  await openAction(page, 'Delete');
  await page.getByLabel('To confirm').fill('/noise/0');
  await review(page, 'parameter-delete');
  await submit(page, 'Delete parameter');
  await expect(page.getByText('No such parameter', { exact: true })).toBeVisible();
}

const changesOrReads =
  /^(Actions|Delete|Remove|Edit|Store|Restore|Compare|Make current|Set up|Deactivate|Show (value|history))/;

export async function seeNoValue({ page }: Shop, { client }: User): Promise<void> {
  for (const [route, table] of [
    [`${secretPage}?tab=versions`, 'versions'],
    ['/parameters/shop%2Ftoken?tab=tags', 'Tags'],
    ['/users/reader', 'Access keys'],
  ] as const) {
    await visit(page, route);
    await expect(rows(page, table).first()).toBeVisible();
    await expect(page.getByRole('button', { name: changesOrReads })).toHaveCount(0);
  }
  expect(await client.json('secretsmanager', 'GetSecretValue', { SecretId: 'seed' }).catch(isDenied)).toBe(true);
  for (const operation of ['GetParameter', 'GetParameterHistory'])
    expect(await client.json('ssm', operation, { Name: '/noise/1' }).catch(isDenied)).toBe(true);
}

export async function readOneSecret({ page }: Shop): Promise<void> {
  await page.getByLabel('Name', { exact: true }).fill('shop/db');
  await page.keyboard.press('Enter');
  await button(page, 'Show value').click();
  await expect(rows(page, 'Fields').filter({ hasText: 'user' })).toContainText('shop');
  await expect(page.getByRole('button', { name: changesOrReads })).toHaveCount(0);
  await review(page, 'secret-reader');
  for (const route of ['/secrets/seed', '/audit']) {
    await visit(page, route);
    await expect(page.getByRole('alert')).toContainText('You do not have permission');
  }
}
