import { accountMenu, enterKeys, expect, review, signIn, skipTime, test } from './harness';
import { button } from './keys';

const outOfDate = /This page is out of date\. It shows data from \w+ \d+, \d+, [\d:]+ UTC/;

test('the cluster page says that it is old until the nodes answer again', async ({ page, cluster, operator }) => {
  await cluster.healthy();
  await signIn(page, operator, '/cluster');
  await expect(page.getByText('Tolerates 1 failure')).toBeVisible();
  await expect(page.getByRole('table', { name: 'Members' }).getByRole('rowheader')).toHaveCount(3);
  const warning = page.getByText(outOfDate).first();
  await expect(warning).toBeHidden();

  await cluster.kill('kms2', 'kms3');
  await expect(warning).toBeVisible();
  const text = await warning.innerText();
  const failure = page.getByRole('alert').filter({ hasText: "Could not load the cluster's status" });
  await expect(failure).toBeVisible({ timeout: 120_000 });
  await button(failure, 'Retry').click();
  expect([await failure.isVisible(), await warning.innerText()]).toEqual([true, text]);
  await review(page, 'cluster-outdated');

  await cluster.restartKilled();
  await expect(warning).toBeHidden({ timeout: 120_000 });
  await expect(failure).toBeHidden();
});

test('without a quorum, the form appears, and stale reads let an access key in', async ({
  page,
  cluster,
  operator,
}) => {
  await cluster.healthy();
  await cluster.kill('kms2', 'kms3');
  await expect(() => expect(cluster.runOn('kms1', 'status')).rejects.toThrow()).toPass();
  await page.goto('/console/');
  await expect(page.getByLabel('Access key ID')).toBeVisible();

  await cluster.runOn('kms1', 'stale-reads', 'start', '--for', '1h');
  try {
    await enterKeys(page, operator);
    await expect(accountMenu(page)).toBeVisible();
  } finally {
    await cluster.runOn('kms1', 'stale-reads', 'stop');
  }
});

test('a reloaded cluster page soon says that the cluster does not answer', async ({ page, operator }) => {
  await signIn(page, operator, '/cluster');
  await page.route('**/v1/**', (route) => route.fulfill({ status: 503 }));
  await page.reload();
  const notice = page.getByText('The cluster has not answered yet');
  await expect(notice).toBeVisible();
  await page.unrouteAll();
  await expect(page.getByRole('table', { name: 'Members' })).toBeVisible();
  await expect(notice).toBeHidden();
});

test('permissions that could not be loaded are asked for again', async ({ page, account }) => {
  const user = await account.createUser('reader', ['kms:ListKeys']);
  await page.route('**/v1/access/check', async (route) => {
    await skipTime(page, 60_000);
    await route.fulfill({ status: 503 });
  });
  await signIn(page, user, '/keys');
  const link = (name: string) => page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name });
  await expect(link('Cluster')).toBeVisible();
  await page.unrouteAll({ behavior: 'wait' });
  await expect(link('Cluster')).toBeHidden();
  await expect(link('Keys')).toBeVisible();
});

test('a refused refresh marks a list as old, and no other page', async ({ page, account }) => {
  await signIn(page, account.admin, '/roles');
  await expect(page.getByRole('table')).toBeVisible();
  await page.route('/', (route) => route.fulfill({ status: 400, json: { __type: 'ValidationException' } }));
  await button(page, 'Refresh').click();
  await expect(page.getByText(outOfDate).first()).toBeVisible();
  await page.unrouteAll();
  await page.getByRole('link', { name: 'Keys', exact: true }).click();
  await expect(page.getByText('No keys in us-east-1')).toBeVisible();
  await expect(page.getByText(outOfDate).filter({ visible: true })).toHaveCount(0);
});
