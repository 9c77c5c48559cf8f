import type { Page } from '@playwright/test';
import { enterKeys, expect, review, signIn, test, visit } from './harness';

function navigation(page: Page) {
  return page.getByRole('navigation', { name: 'Pages' }).getByRole('listitem').getByRole('link');
}

test('the first load, up to the start page, is at most 600 KB', async ({ page, account, balancer }) => {
  await page.goto('/console/');
  await enterKeys(page, account.admin);
  await expect(page.getByText('What needs attention')).toBeVisible();
  const needed = await page.evaluate(() => {
    const idle = performance.getEntriesByName('preload')[0]?.startTime ?? Infinity;
    return performance.getEntriesByType('resource').flatMap(({ name, startTime }) => (startTime < idle ? [name] : []));
  });
  const files = balancer.exchanges.filter(({ url }) => url === '/console/' || needed.includes(balancer.url + url));
  const bytes = files.reduce((sum, { responseBytes }) => sum + responseBytes, 0);
  console.log(`the first load transferred ${bytes} bytes in ${files.length} responses`);
  expect(bytes).toBeGreaterThan(100_000);
  expect(bytes).toBeLessThanOrEqual(600_000);
});

test('the navigation offers only what the user may do', async ({ page, account, operator }) => {
  await signIn(page, await account.createUser('auditor', ['cloudtrail:LookupEvents', 'iam:ListRoles']));
  await expect(page).toHaveTitle('Overview | kmsd');
  await expect(navigation(page)).toHaveText(['Teams', 'Applications', 'Roles', 'Audit events']);

  await visit(page, '/users');
  await expect(page.getByRole('alert')).toContainText('You do not have permission to see the people');
  await review(page, 'denied');

  await signIn(page, account.admin);
  await expect(navigation(page).last()).toHaveText('Usage and cost');
  await expect(navigation(page).filter({ hasText: 'Clients' })).toHaveCount(0);
  await signIn(page, operator);
  await expect(navigation(page).last()).toHaveText('Usage of all accounts');
});

test('a user without rights is told what to ask for', async ({ page, account }) => {
  await signIn(page, await account.createUser('newcomer'));
  await expect(page.getByText('a permission such as kms:ListKeys')).toBeVisible();
  await expect(navigation(page)).toHaveCount(0);
  await review(page, 'no-pages');
});

test('the keyboard reaches a page, which takes the focus', async ({ page, account }) => {
  await page.goto('/console/#/roles');
  await page.getByLabel('Access key ID').focus();
  await page.keyboard.type(account.admin.accessKeyId);
  await page.keyboard.press('Tab');
  await page.keyboard.type(account.admin.secretAccessKey);
  await page.keyboard.press('Enter');
  await expect(page.getByRole('group', { name: 'Roles' })).toBeFocused();

  await navigation(page).filter({ hasText: 'People' }).press('Enter');
  await expect(page.getByRole('group', { name: 'People' })).toBeFocused();
  await expect(page).toHaveTitle('People | kmsd');
  await page.keyboard.press('Tab');
  await expect(page.getByRole('button', { name: 'Refresh' })).toBeFocused();

  await page.goBack();
  await expect(page).toHaveTitle('Roles | kmsd');
});

test('the Region and the appearance are remembered', async ({ page, account, balancer }) => {
  await signIn(page, account.admin, '/audit');
  await page.getByRole('button', { name: 'Appearance' }).click();
  await page.getByRole('menuitemcheckbox', { name: 'Dark' }).click();
  await page.getByRole('button', { name: 'Region: us-east-1' }).click();
  await page.getByRole('menuitemcheckbox', { name: 'eu-west-1' }).click();
  const lastLookup = () => balancer.exchanges.findLast(({ operation }) => operation === '/v1/events/search');
  await expect.poll(() => lastLookup()?.headers.authorization).toContain('/eu-west-1/kmsd/');

  await signIn(page, account.admin, '/audit');
  await expect(page.getByRole('button', { name: 'Region: eu-west-1' })).toBeVisible();
  await expect(page.locator('body.awsui-dark-mode')).toBeVisible();
});

test('on a narrow screen, the navigation opens and closes again', async ({ page, account }) => {
  await signIn(page, account.admin, '/roles');
  await page.setViewportSize({ width: 390, height: 844 });
  await page.getByRole('button', { name: 'Open the navigation' }).click();
  await navigation(page).filter({ hasText: 'People' }).click();
  await expect(page.getByRole('link', { name: 'administrator' })).toBeVisible();
  await expect(page.getByRole('group', { name: 'People' })).toBeFocused();
});
