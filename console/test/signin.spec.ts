import { accountMenu, enterKeys, expect, review, signIn, test } from './harness';
import { shared } from './harness/shared';

test('an access key signs in, and a wrong secret does not', async ({ page, account }) => {
  await page.goto('/console/');
  await expect(page).toHaveTitle('Sign in | kmsd');
  await expect(page.getByLabel('Access key ID')).toBeVisible();
  await review(page, 'sign-in');

  await page.getByRole('button', { name: 'Sign in', exact: true }).click();
  await expect(page.getByLabel('Access key ID')).toBeFocused();
  await expect(page.getByLabel('Secret access key')).toHaveAccessibleDescription(/Enter the secret access key/);

  await enterKeys(page, { ...account.admin, secretAccessKey: 'wrong' });
  await expect(page.getByRole('alert')).toContainText('its secret or session token is wrong');
  await expect(page.getByRole('alert')).toContainText('rewriting the Host header');

  await enterKeys(page, account.admin);
  await accountMenu(page).click();
  await page.getByRole('menuitem', { name: 'Sign out' }).click();
  await expect(page.getByText('You have signed out.')).toBeVisible();
  await expect(page.getByLabel('Secret access key')).toBeEmpty();
});

test('the root leads to the console, where a reload keeps the session until sign-out', async ({ page, account }) => {
  await page.goto('/');
  await enterKeys(page, account.admin);
  await expect(accountMenu(page)).toBeVisible();
  await page.reload();
  await accountMenu(page).click();
  await page.getByRole('menuitem', { name: 'Sign out' }).click();
  expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
});

test('a key that cannot be exchanged signs in, but is not stored', async ({ page, account }) => {
  await page.route('**/v1/console/links', (route) => route.fulfill({ status: 400, body: '{}' }));
  await signIn(page, account.admin);
  expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
});

test('temporary credentials sign in with their session token', async ({ page, account }) => {
  const issued = (await account.admin.client.query('sts', 'GetSessionToken', {})).child('Credentials');
  await signIn(page, {
    accessKeyId: issued.text('AccessKeyId'),
    secretAccessKey: issued.text('SecretAccessKey'),
    sessionToken: issued.text('SessionToken'),
  });
  await expect(accountMenu(page)).toHaveAccessibleName('Signed in as administrator');
});

test('a link signs in once, and leaves the URL and the history', async ({ page, account, cluster, balancer }) => {
  const link = await cluster.kmsd(account.admin, 'console');
  const token = new URLSearchParams(new URL(link).hash.slice(1)).get('signin') ?? '';
  await page.goto(link);
  await expect(accountMenu(page)).toHaveAccessibleName('Signed in as administrator');

  const devTools = await page.context().newCDPSession(page);
  const { entries } = await devTools.send('Page.getNavigationHistory');
  expect(entries.filter(({ url }) => url.includes(token))).toEqual([]);
  expect(JSON.stringify(balancer.exchanges)).not.toContain(token); // neither in a URL nor in a header

  balancer.prefer('kms3');
  await accountMenu(page).click();
  await page.getByRole('menuitem', { name: 'Sign out' }).click();
  await page.goto(link);
  await expect(page.getByRole('alert')).toContainText('You are not signed in');
  await expect(accountMenu(page)).toBeHidden();
  expect(page.url()).not.toContain(token);
});

test('deleting the access key ends the session', async ({ page, account }) => {
  const user = await account.createUser('auditor', ['iam:ListUsers']);
  await signIn(page, user, '/users');
  await expect(page.getByRole('rowheader', { name: 'auditor' })).toBeVisible();
  await account.admin.client.query('iam', 'DeleteAccessKey', { UserName: user.name, AccessKeyId: user.accessKeyId });
  await page.getByRole('button', { name: 'Refresh' }).click();
  await expect(page.getByText('Your credentials have expired or were revoked')).toBeVisible();
});

test('a session ends after an hour', async ({ page, account }) => {
  await page.clock.install();
  await signIn(page, account.admin, '/nowhere');
  await expect(page.getByRole('heading', { name: 'Page not found' })).toBeVisible();
  await page.clock.fastForward('55:00');
  await expect(page.getByText('Your session ends within five minutes').first()).toBeVisible();
  await page.clock.fastForward('05:00');
  await expect(page.getByText('Your session has expired')).toBeVisible();
  expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
  await expect(accountMenu(page)).toBeHidden();
});

test("a browser's wrong clock is corrected", async ({ page, account }) => {
  await page.clock.install({ time: Date.now() - 3 * 3600_000 });
  await signIn(page, account.admin);
  await expect(accountMenu(page)).toHaveAccessibleName('Signed in as administrator');
});

test('a second tab shares the session, and signing out ends both', async ({ page, context, account }) => {
  await signIn(page, account.admin);
  const second = await context.newPage();
  await second.goto('/console/');
  await accountMenu(second).click();
  await second.getByRole('menuitem', { name: 'Sign out' }).click();
  await expect(page.getByText('You have signed out.')).toBeVisible();
});

test('a tab that misses the sign-out does not resume the session', async ({ page, context, account }) => {
  await signIn(page, account.admin);
  const second = await context.newPage();
  await second.goto('/console/');
  await accountMenu(second).click();
  await page.goto('about:blank');
  await second.getByRole('menuitem', { name: 'Sign out' }).click();
  await page.goto('/console/');
  await expect.poll(() => page.evaluate(() => sessionStorage.length)).toBe(0);
  await expect(accountMenu(page)).toBeHidden();
});

test.describe('without a load balancer', () => {
  test.use({ ignoreHTTPSErrors: true }); // The browser does not know the cluster's CA.

  test('every node serves the console', async ({ page, account }) => {
    for (const { port } of shared().nodes) {
      await page.goto(`https://localhost:${port}/console/`);
      await enterKeys(page, account.admin);
      await expect(accountMenu(page)).toBeVisible();
    }
  });
});
