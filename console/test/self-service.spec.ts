import { expect, review, signIn, test, visit } from './harness';
import { button, createKey, member, next, rows, submit } from './keys';

test("a member creates, shares and deletes a key of their team's prefix", async ({ page, account, cluster }) => {
  const { admin } = account;
  await cluster.kmsd(admin, 'team', 'create', 'pay', '--own', 'pay/');
  await cluster.kmsd(admin, 'app', 'create', 'checkout', '--no-rights');
  await createKey(admin, 'web/sessions');
  const bob = await member(cluster, account, 'bob', 'pay');
  await signIn(page, bob);
  await review(page, 'member-home');

  await visit(page, '/keys/create');
  await expect(page.getByLabel('Rotation period')).toBeVisible();
  await expect(page.getByText('Multi-Region key')).toHaveCount(0);
  await next(page, 'Name the key');
  await page.getByLabel('Alias').fill('web/orders');
  await button(page, 'Next').click();
  await expect(page.getByText('It must be under a prefix that your team owns.').first()).toBeVisible();
  await review(page, 'member-key-name');
  await page.getByLabel('Alias').fill('pay/orders');
  await next(page, 'Review and create');
  await expect(page.getByText('The team that owns pay/')).toBeVisible();
  await expect(button(page, 'Edit policy')).toHaveCount(0);
  await review(page, 'member-key-review');
  await button(page, 'Create key').click();
  await expect(page.getByRole('heading', { level: 1, name: 'pay/orders' })).toBeVisible();
  await bob.client.kms('Encrypt', { KeyId: 'alias/pay/orders', Plaintext: btoa('order') });

  await page.getByRole('tab', { name: 'Who can use it' }).click();
  await button(page, 'Share').click();
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByText('Administer')).toHaveCount(0);
  await dialog.getByLabel('Application').fill('checkout');
  await dialog.getByRole('radio', { name: 'Encrypt only' }).check();
  await review(page, 'member-key-share');
  await submit(page, 'Share');
  await expect(page.getByText('The share of checkout is saved, and in effect')).toBeVisible();
  await expect(page.getByText('the prefix pay/ of team pay').first()).toBeVisible();
  await review(page, 'member-key-access');
  expect(await cluster.kmsd(admin, 'key', 'show', 'pay/orders')).toMatch(
    /Owner +team pay.*app checkout \(only encrypt\)/s,
  );
  await page.getByRole('tab', { name: 'Policy' }).click();
  await expect(rows(page, 'Statements')).toHaveCount(2);
  await expect(page.getByRole('link', { name: 'Edit policy' })).toHaveCount(0);

  await button(page, 'Disable').click();
  await review(page, 'member-key-disable');
  await submit(page, 'Disable key');
  await visit(page, '/keys');
  await expect(rows(page, 'Keys')).toHaveText([/pay\/orders.*Disabled/]);
  await expect(page.getByText('Not shown: 1 key that you may not see.')).toBeVisible();
  await review(page, 'member-key-list');
  const denied = await cluster.kmsd(admin, 'audit', 'search', '--denied', '--user', 'bob');
  expect(denied).not.toContain('AccessDenied');
});

test("a member's secret or parameter outside the prefix gets a hint at its name", async ({
  page,
  account,
  cluster,
}) => {
  await cluster.kmsd(
    account.admin,
    'team',
    'create',
    'pay',
    '--own',
    'pay/',
    '--write-secrets',
    'single',
    '--write-parameters',
    '/single',
  );
  await signIn(page, await member(cluster, account, 'bob', 'pay'));
  const name = page.getByLabel('Name', { exact: true });
  for (const noun of ['secret', 'parameter']) {
    for (const allowed of ['pay/db', 'single']) {
      await visit(page, `/${noun}s/-/create`);
      await name.fill('web/db');
      await page.getByRole('textbox', { name: 'Value', exact: true }).fill('x');
      await button(page, `Create ${noun}`).click();
      await expect(name).toHaveAccessibleDescription(
        /You may not use this name. It must be under a prefix that your team owns.*kmsd whoami/,
      );
      await expect(name).toBeFocused();
      await expect(page.getByText('is not authorized')).toHaveCount(0);
      await name.fill(allowed);
      await button(page, `Create ${noun}`).click();
      await expect(page.getByRole('heading', { level: 1, name: allowed })).toBeVisible();
    }
  }
});

test('an administrator sees who owns a key', async ({ page, account, cluster }) => {
  const { admin } = account;
  await cluster.kmsd(admin, 'team', 'create', 'pay', '--own', 'pay/');
  const legacy = await createKey(admin, 'pay/legacy');
  await signIn(page, admin, '/teams/team-pay');
  await expect(page.getByRole('main')).toContainText('Ownspay/');
  await expect(page.getByText('Trust policy')).toHaveCount(0);
  await review(page, 'team-owner');

  await visit(page, `/keys/${legacy.KeyId}`);
  await expect(page.getByText('under the prefix of team pay, which does not own the key')).toBeVisible();
  await expect(page.getByText('--tag kmsd:prefix=pay/')).toBeVisible();
  await review(page, 'key-not-handed-over');

  await visit(page, '/keys/create');
  await next(page, 'Name the key');
  await page.getByLabel('Alias').fill('pay/eu/cards');
  await next(page, 'Choose who has access');
  await next(page, 'Review and create');
  await expect(page.getByRole('main')).toContainText('Ownerteam pay');
  await button(page, 'Edit policy').click();
  await expect(page.getByText('No team owns a key whose policy you edit here')).toBeVisible();
  await button(page, 'Discard edits').click();
  await button(page, 'Create key').click();
  await expect(page.getByRole('heading', { level: 1, name: 'pay/eu/cards' })).toBeVisible();
  await expect(page.getByRole('main')).toContainText('Ownerteam pay');
  const bob = await member(cluster, account, 'bob', 'pay');
  await bob.client.kms('Encrypt', { KeyId: 'alias/pay/eu/cards', Plaintext: btoa('card') });
});
