import { accountMenu, enterKeys, expect, signIn, test } from './harness';
import { button } from './keys';

test('the sign-in page says that signing out revokes nothing', async ({ page, account }) => {
  const sent = page.waitForRequest('**/v1/access/check');
  await signIn(page, account.admin, '/nowhere');
  await accountMenu(page).click();
  await page.getByRole('menuitem', { name: 'Sign out' }).click();
  await expect(page.getByRole('main')).toContainText('removes it from the browser, but does not revoke it');
  expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
  await expect(await page.request.fetch(await sent)).toBeOK();
});

test('a session that expires in an open dialog changes nothing', async ({ page, account, cluster }) => {
  const { admin } = account;
  await cluster.kmsd(admin, 'user', 'create', 'kim', '--auditor');
  await page.clock.install();
  await signIn(page, admin, '/users');
  await button(page, 'Remove kim').click();
  await expect(page.getByRole('dialog')).toBeVisible();
  await page.clock.fastForward('01:00:00');
  await expect(page.getByText('Your session has expired')).toBeVisible();
  await expect(page.getByRole('dialog')).toHaveCount(0);
  await expect(page.locator('body')).not.toHaveCSS('overflow', 'hidden');

  await page.clock.setSystemTime(Date.now());
  await enterKeys(page, admin);
  await expect(button(page, 'Remove kim')).toBeVisible();
  await expect(page.getByRole('dialog')).toHaveCount(0);
  await admin.client.query('iam', 'GetUser', { UserName: 'kim' });
});
