import { GetAccountUsage, GetUsage } from '../src/api/admin.gen';
import type { Client } from '../src/api/client';
import { formatMonth, recentMonths } from '../src/usage/report';
import { expect, review, signIn, test } from './harness';
import { choose, rows } from './keys';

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

test('an operator sees the sums of several accounts in past months', async ({ page, operator }) => {
  const [, lastMonth = '', earlier = ''] = recentMonths(3);
  const line = (accountId: string, cost: number) => ({ accountId, keyMonths: cost, requests: { plain: 1000 }, cost });
  // The cluster has no past, so these are the pages of a month by their markers.
  const pages: Record<string, object> = {
    [`${lastMonth} first`]: { usage: [line('111111111111', 1), line('222222222222', 2)], nextMarker: 'second' },
    [`${lastMonth} second`]: { usage: [line('222222222222', 4), line('333333333333', 3)] },
    [`${earlier} first`]: { usage: [line('111111111111', 20)] },
  };
  await page.route('**/v1/usage?*', async (route) => {
    const query = new URL(route.request().url()).searchParams;
    const { prices } = await operator.client.admin(GetUsage, { month: earlier });
    const found = pages[`${query.get('month')} ${query.get('marker') ?? 'first'}`];
    await route.fulfill({ json: { prices, usage: [], ...found } });
  });
  await signIn(page, operator, `/all-accounts/usage?month=${lastMonth}`);
  const main = page.getByRole('main');
  const accounts = rows(page, 'accounts');
  await expect(accounts).toHaveText(['2222222222226.006.002,000', /^3{12}3\.00/, /^1{12}1\.00/]);
  await expect(main).toContainText(`${formatMonth(lastMonth)}Cost10.00`);
  await choose(page, /^Month/, formatMonth(earlier));
  await expect(accounts).toHaveText([/^1{12}20\.00/]);
  await expect(main).toContainText(`${formatMonth(earlier)}Cost20.00`);
  await expect(page.getByLabel('Cost of the last six months').first()).toBeVisible();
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
