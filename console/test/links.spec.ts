import { accountMenu, expect, signIn, test } from './harness';
import { createKey } from './keys';

test('a used link signs nobody out, and the page says who is signed in', async ({
  page,
  context,
  account,
  cluster,
}) => {
  const link = await cluster.kmsd(await account.createUser('bob'), 'console');
  await page.goto(link);
  await expect(accountMenu(page)).toHaveAccessibleName('Signed in as bob');
  await signIn(page, account.admin, '/roles');
  const second = await context.newPage();
  for (const tab of [second, page]) {
    await tab.goto(link);
    await expect(tab.getByText(`You are still signed in as ${account.admin.arn}`).first()).toBeVisible();
  }
  await expect(page).toHaveTitle('Roles | kmsd');
  await expect(accountMenu(second)).toHaveAccessibleName('Signed in as administrator');
});

test('a new link keeps the address, and ends the earlier session', async ({ page, context, account, cluster }) => {
  const { KeyId } = await createKey(account.admin, 'orders');
  await page.goto(`/console/#/keys/${KeyId}?region=us-east-1`);
  await expect(page.getByLabel('Access key ID')).toBeVisible();
  await page.goto(await cluster.kmsd(account.admin, 'console', '--region', 'eu-west-1'));
  await expect(page).toHaveTitle('orders | kmsd');

  const second = await context.newPage();
  await second.goto('/console/');
  await expect(accountMenu(second)).toBeVisible();
  await second.goto(await cluster.kmsd(await account.createUser('bob'), 'console', '--region', 'eu-west-1'));
  await expect(accountMenu(second)).toHaveAccessibleName('Signed in as bob');
  await expect(second.getByRole('button', { name: 'Region: eu-west-1' })).toBeVisible();
  await expect(page).toHaveTitle('Sign in | kmsd');
});
