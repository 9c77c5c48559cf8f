import { expect, signIn, test, visit } from './harness';
import { button, createKey, member, rows, submit } from './keys';

test('a team of administrators is marked, and its new member gets a warning', async ({ page, account, cluster }) => {
  await cluster.kmsd(account.admin, 'team', 'create', 'admins', '--policy=AdministratorAccess');
  await cluster.kmsd(account.admin, 'team', 'create', 'shop', '--no-rights');
  const main = page.getByRole('main');
  const teams = page.getByRole('combobox', { name: 'Teams' });
  await signIn(page, account.admin, '/users/-/create?team=admins');
  await page.getByLabel('Name', { exact: true }).fill('kim');
  await button(page, 'Review').click();
  await expect(main).toContainText(/administrator through the team admins\. An administrator may do everything/);
  await expect(main).not.toContainText('every key of the cluster');

  await button(page, 'Back').click();
  await button(page, 'Remove admins').click();
  await teams.click();
  await expect(page.getByRole('option')).toHaveText([/^admins.*Administrators/, /^shop(?!.*Administrators)/]);
  await page.getByRole('option', { name: 'shop' }).click();
  await page.getByLabel('Name', { exact: true }).press('Enter');
  await expect(main).toContainText('Review the permissions');
  await expect(main).not.toContainText('administrator');
  await button(page, 'Create user').click();
  await button(page, 'Done').click();

  await visit(page, '/teams');
  await expect(rows(page, 'teams')).toHaveText([/^adminsAdministrators/, /^shopkim/]);
});

test("a leaver's report names the applications of a former team", async ({ page, account, cluster }) => {
  const kmsd = (line: string) => cluster.kmsd(account.admin, ...line.split(' '));
  for (const [team, app] of Object.entries({ bill: 'invoices', web: 'storefront' })) {
    await kmsd(`team create ${team} --no-rights`);
    await kmsd(`app create ${app} --no-rights --team ${team}`);
  }
  await kmsd('app rotate invoices');
  await kmsd('user create kim --team bill --auditor');
  await kmsd('user update kim --remove-team bill');
  const named = page.getByRole('listitem').filter({ hasText: 'run by team' });
  await signIn(page, account.admin, '/users');
  await button(page, 'Remove kim').click();
  await expect(named).toHaveText(['invoices, run by team bill']);
  await submit(page, 'Remove person');
  await expect(page.getByText('The audit log reaches back')).toBeVisible();
  await expect(named).toHaveText(['invoices, run by team bill']);
  await expect(page.getByRole('main')).toContainText('kmsd app revoke invoices');

  // A node of the last release cannot name their teams.
  await page.route('**/v1/people/report', (route) =>
    route.request().postData()?.includes('"teams"')
      ? route.fulfill({ status: 400, json: { __type: 'SerializationException' } })
      : route.fallback(),
  );
  await button(page, 'Refresh').click();
  await expect(named).toHaveText([/^invoices/, /^storefront/]);
});

test("a leaver's report names the keys that they disabled or stopped rotating", async ({ page, account, cluster }) => {
  const { admin } = account;
  await cluster.kmsd(admin, 'team', 'create', 'admins', '--policy=AdministratorAccess');
  const kim = await member(cluster, account, 'kim', 'admins');
  const calls = { orders: ['DisableKey'], ledger: ['DisableKeyRotation'], undone: ['DisableKey', 'EnableKey'] };
  for (const [alias, operations] of Object.entries(calls)) {
    const { KeyId } = await createKey(admin, alias);
    await admin.client.kms('EnableKeyRotation', { KeyId });
    for (const operation of operations) await kim.client.kms(operation, { KeyId });
  }
  const id = (await admin.client.query('iam', 'GetUser', { UserName: 'kim' })).child('User').text('UserId');
  await signIn(page, admin, `/users/-/departure?user=${id}`);
  const stopped = rows(page, 'calls').filter({ hasText: /^DisableKey/ });
  await expect(stopped.filter({ hasText: 'alias/orders' })).toContainText('kmsd key enable');
  await expect(stopped.filter({ hasText: 'alias/ledger' })).toContainText('kmsd key rotate');
  await expect(stopped).toHaveCount(2);
  expect(await cluster.kmsd(admin, 'user', 'report', 'kim')).toMatch(/disabled these keys.*turned off the rotation/s);
});

test("a team's page opens by its name, and names its rights as they were typed", async ({ page, account, cluster }) => {
  const { admin } = account;
  await createKey(admin, 'orders');
  await admin.client.json('secretsmanager', 'CreateSecret', { Name: 'shop/db', SecretString: 'x' });
  await cluster.kmsd(admin, 'team', 'create', 'shop', '--key=orders', '--read-secrets=shop/db');
  await signIn(page, admin, '/teams/shop');
  for (const name of ['alias/orders', 'shop/db'])
    await expect(page.getByRole('listitem').getByText(name, { exact: true })).toBeVisible();
});
