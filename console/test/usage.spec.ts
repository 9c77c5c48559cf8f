import { GetAccountUsage } from '../src/api/admin.gen';
import type { Client } from '../src/api/client';
import { expect, review, signIn, test } from './harness';

/** Creates a key and a secret, makes two requests that cost 12.00 for 10,000, and waits until they are counted. */
async function makeRequests(client: Client): Promise<void> {
  const { KeyId } = (await client.kms<{ KeyMetadata: { KeyId: string } }>('CreateKey', {})).KeyMetadata;
  await client.kms('CreateAlias', { AliasName: 'alias/payments', TargetKeyId: KeyId });
  const secret = { Name: 'database', SecretString: 'test', ClientRequestToken: crypto.randomUUID() };
  await client.json('secretsmanager', 'CreateSecret', secret);
  const generate = () => client.kms('GenerateDataKeyPairWithoutPlaintext', { KeyId, KeyPairSpec: 'RSA_2048' });
  await generate();
  await generate();
  const counted = async () => {
    const { usage } = await client.admin(GetAccountUsage, {
      month: new Date().toISOString().slice(0, 7),
    });
    return usage?.reduce((sum, { requests }) => sum + requests.dataKeyPairRsa, 0);
  };
  await expect.poll(counted).toBe(2);
}

test('an account sees its usage by month, and an operator that of every account', async ({
  page,
  account,
  operator,
}) => {
  await makeRequests(account.admin.client);
  await signIn(page, account.admin, '/usage');
  await expect(page.getByRole('row', { name: 'RSA data key pairs' }).getByRole('cell')).toHaveText([
    '< 0.01',
    '2',
    '12.00 / 10,000',
  ]);
  await expect(page.getByRole('link', { name: 'alias/payments' })).toBeVisible();
  await expect(page.getByRole('row', { name: 'Secret-months' })).toContainText('0.40');
  await review(page, 'usage');

  await page.getByRole('button', { name: /^Month/ }).click();
  await page.getByRole('option').nth(2).click();
  await expect(page.getByText('No usage in this month')).toBeVisible();

  await signIn(page, operator, '/all-accounts/usage');
  await page.getByRole('searchbox', { name: 'Search accounts' }).fill(account.id);
  await expect(page.getByRole('table', { name: 'accounts' }).getByRole('rowheader')).toHaveText([account.id]);
  await review(page, 'usage-all-accounts');
});

test('an account with very many keys gets its sums, and a command for the rest', async ({ page, account }) => {
  await makeRequests(account.admin.client);
  const line = { accountId: account.id, keyMonths: 1, requests: {}, cost: 1 };
  await page.route(
    (url) => url.pathname === '/v1/account/usage' && !url.searchParams.has('by'),
    (route) => route.fulfill({ json: { usage: Array<unknown>(50_000).fill(line), nextMarker: 'more' } }),
  );
  const firstPage = (url: URL) => url.searchParams.has('by') && !url.searchParams.has('marker');
  await page.route(firstPage, (route) =>
    route.fulfill({ json: { prices: {}, usage: [line], nextMarker: account.id } }),
  );
  await signIn(page, account.admin, '/usage');
  await expect(page.getByRole('row', { name: 'RSA data key pairs' })).toBeVisible();
  await page.getByRole('button', { name: 'Load six months' }).click();
  await expect(page.getByLabel('Cost of the last six months').first()).toBeVisible();
  await expect(page.getByText('More than 120,000 keys')).toBeVisible();
  await expect(page.getByText(/run kmsd usage --csv --month \d{4}-\d\d/)).toBeVisible();
});

test('a node that cannot sum by account still gives the report', async ({ page, account }) => {
  await makeRequests(account.admin.client);
  await page.route(
    (url) => url.searchParams.has('by'),
    (route) => route.fulfill({ status: 400, json: { __type: 'SerializationException' } }),
  );
  await signIn(page, account.admin, '/usage');
  await expect(page.getByRole('row', { name: 'RSA data key pairs' })).toContainText('12.00 / 10,000');
  await expect(page.getByRole('link', { name: 'alias/payments' })).toBeVisible();
});
