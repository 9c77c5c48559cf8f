import type { Page } from '@playwright/test';
import { expect, policy, review, signIn, test, visit } from './harness';
import { allow, button, choose, createKey, member, rows, shownCommand, submit } from './keys';

async function expectFound(page: Page, noun: string, found: Record<string, RegExp[]>): Promise<void> {
  for (const [text, names] of Object.entries(found)) {
    await page.getByLabel(`Search ${noun}`).fill(text);
    await expect(rows(page, noun)).toHaveText(names);
  }
}

test('a search finds what the columns show, on all pages', async ({ page, cluster, account: { admin } }) => {
  const kmsd = (line: string) => cluster.kmsd(admin, ...line.split(' '));
  await kmsd('team create pay --own prod/cards/');
  await kmsd('team create web --no-rights');
  await kmsd('user create zoe --team pay --auditor');
  await kmsd('app create nightly --no-rights');
  await kmsd('app create deploy --no-rights --github shop/api --branch main');
  for (let index = 0; index < 25; index++)
    await admin.client.query('iam', 'CreateUser', { UserName: `ann${index}`, Path: '/kmsd-user/' });

  await signIn(page, admin, '/teams');
  await expectFound(page, 'teams', { ZOE: [/^pay/], team: [/No teams match/], cards: [/^pay/], web: [/^web/] });
  await visit(page, '/applications');
  await expectFound(page, 'applications', { 'shop/api': [/^deploy/], active: [/^nightly/] });
  await visit(page, '/users');
  await expectFound(page, 'people', { pay: [/^zoe/], ann24: [/^ann24/], KmsdAuditor: [/^zoe/] });

  await page.route('**', (route, request) =>
    request.postData()?.includes('UserName=zoe') ? route.fulfill({ status: 400, json: {} }) : route.fallback(),
  );
  await page.reload();
  await expectFound(page, 'people', { pay: [/Some rows could not be searched/] });
});

test('a search loads the details of 200 rows at most, and says so', async ({ page, account: { admin } }) => {
  const create = (UserName: string) => admin.client.query('iam', 'CreateUser', { UserName, Path: '/kmsd-user/' });
  for (let index = 100; index < 301; index++) await create(`ann${index}`);
  await signIn(page, admin, '/users');
  await expectFound(page, 'people', {
    'no such team': [/Not searched in 1 of the rows: .*Teams/],
    ann300: [/^ann300/],
  });
});

test('the list does not call someone unused whose access key is deleted', async ({ page, account }) => {
  const { client } = account.admin;
  const bob = await account.createUser('bob', ['kms:ListKeys']);
  await bob.client.kms('ListKeys', {});
  await client.query('iam', 'DeleteAccessKey', { UserName: 'bob', AccessKeyId: bob.accessKeyId });
  const row = rows(page, 'users').filter({ hasText: 'bob' });
  await signIn(page, account.admin, '/users');
  await expect(row).toHaveText(/No access keyUnknown/);
  await client.query('iam', 'CreateAccessKey', { UserName: 'bob' });
  await page.reload();
  await expect(row).toHaveText(/ActiveNo use of the current key/);
});

test('removing a person warns of a key that only they manage', async ({ page, cluster, account }) => {
  const { id, admin } = account;
  await cluster.kmsd(admin, 'team', 'create', 'pay', '--policy=AdministratorAccess');
  const bob = await member(cluster, account, 'bob', 'pay');
  await cluster.kmsd(admin, 'user', 'create', 'ann', '--no-rights');
  const KeyId = (await createKey(admin, 'vault')).Arn;
  const Policy = policy(allow('Only', `arn:aws:iam::${id}:user/kmsd-user/bob`, ['kms:*']));
  await bob.client.kms('PutKeyPolicy', { KeyId, Policy });
  const dialog = page.getByRole('dialog');

  await signIn(page, admin, '/users');
  await button(page, 'Remove bob').click();
  await expect(dialog.getByRole('listitem')).toHaveText([/^alias\/vault: Nobody else can change/]);
  await review(page, 'person-remove');
  await page.getByRole('link', { name: 'See first' }).click();
  await expect(rows(page, 'dependents')).toHaveText([/^alias\/vault/]);
  await expect(rows(page, 'calls')).toHaveText([/^PutKeyPolicyalias\/vault: /]);

  await signIn(page, await account.createUser('manager', ['iam:*']), '/users');
  await button(page, 'Remove ann').click();
  await expect(dialog).toContainText(/Not checked: keys that only this person administers.*\(no permission\)/);
  await submit(page, 'Remove person');
  await visit(page, '/users');
  await expect(rows(page, 'people')).toHaveText([/^bob/]);
});

test('a role for GitHub admits every branch only on request', async ({ page, cluster, account: { admin } }) => {
  await signIn(page, admin, '/applications/create');
  await choose(page, /^It runs as/, 'A GitHub');
  const fields = { Name: 'job', Repository: 'shop/api', Environment: 'production', 'Secrets to read': 'shop/' };
  for (const [label, text] of Object.entries(fields))
    await page.getByLabel(label, { exact: true }).and(page.locator('input')).fill(text);
  await page.keyboard.press('Escape');
  await expect(button(page, 'Review')).toBeDisabled();
  await page.getByLabel('Admit every branch').check();
  await review(page, 'app-any-branch');
  const command = (await shownCommand(page, 'kmsd command')).split(' ').slice(1);
  for (const name of ['Review', 'Create application']) await button(page, name).click();
  await expect(page.getByText('job is created')).toBeVisible();
  // The command accepts an existing application only if it has the same policies.
  expect(await cluster.kmsd(admin, ...command)).toContain('role/kmsd-app/job');
});
