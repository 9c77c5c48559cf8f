import { expect, signIn, test, visit, type User } from './harness';
import { laptop } from './harness/review';
import { button, createKey, rows } from './keys';
import { expectCallers } from './values';

function secrets<Output>({ client }: User, operation: string, input: object) {
  return client.json<Output>('secretsmanager', operation, input);
}

test('revoking the only grant on the second page shows the first', async ({ page, account: { admin } }) => {
  const { KeyId } = await createKey(admin, 'orders');
  const grant = { KeyId, GranteePrincipal: admin.arn, Operations: ['Decrypt'] };
  await Promise.all(Array.from({ length: 26 }, () => admin.client.kms('CreateGrant', grant)));
  await signIn(page, admin, `/keys/${KeyId}?tab=grants`);
  await button(page, 'Next page').click();
  await expect(page.getByRole('button', { name: /^Revoke / })).toHaveCount(1);
  await page.getByRole('button', { name: /^Revoke / }).click();
  await button(page.getByRole('dialog'), 'Revoke').click();
  await expect(rows(page, 'Grants')).toHaveCount(25);
  await expect(button(page, 'Next page')).toBeHidden();
});

test('a search finds an ARN, or says what the API cannot search', async ({ page, account: { id, admin } }) => {
  const { ARN } = await secrets<{ ARN: string }>(admin, 'CreateSecret', { Name: 'db', Description: 'Of Müller' });
  await secrets(admin, 'CreateSecret', { Name: 'old' });
  await secrets(admin, 'DeleteSecret', { SecretId: 'old' });
  await admin.client.json('ssm', 'PutParameter', {
    Name: '/shop/url',
    Value: 'x',
    Type: 'String',
    Description: 'Address',
  });
  await createKey(admin, 'orders');
  await signIn(page, admin, '/secrets');
  const unsearchable = 'The API cannot search for this term';
  const searches = {
    Secrets: {
      Müller: unsearchable,
      [ARN]: 'Of Müller',
      データベース: unsearchable,
      old: 'scheduled for deletion are hidden',
      '***': unsearchable,
    },
    Parameters: { Address: 'searches only names', [`arn:aws:ssm:us-east-1:${id}:parameter/shop/url`]: '/shop/url' },
    Keys: { Enabled: 'covers only aliases', [`arn:aws:kms:us-east-1:${id}:alias/orders`]: 'orders' },
  };
  for (const [list, terms] of Object.entries(searches)) {
    await visit(page, `/${list.toLowerCase()}`);
    for (const [term, expected] of Object.entries(terms)) {
      await page.getByLabel(`Search ${list.toLowerCase()}`).fill(term);
      await expect(rows(page, list)).toContainText([expected]);
    }
  }
});

test('both audit pages find an event in any case, and the root user', async ({ page, account, operator }) => {
  await createKey(account.admin, 'orders');
  await expectCallers(account.admin, 'CreateKey', ['administrator']);
  await signIn(page, account.admin, '/audit?event=createkey');
  await expect(rows(page, 'Audit events')).toHaveText([/^CreateKey/]);
  await signIn(page, operator, `/all-accounts/audit?account=${account.id}&principal=Root+user&operation=createuser`);
  await expect(rows(page, 'Audit events')).toHaveText([/^CreateUser.*Root user/]);
});

test('Include lookups keeps what was typed', async ({ page, account }) => {
  await signIn(page, account.admin, '/audit');
  await page.getByLabel('Caller').fill('bob');
  await page.getByRole('checkbox', { name: 'Include lookups' }).check();
  await expect(page).toHaveURL(/user=bob&lookups=shown/);
  await expect(page.getByLabel('Caller')).toHaveValue('bob');
});

test('a deleted secret shows when it will be destroyed', async ({ page, account }) => {
  await secrets(account.admin, 'CreateSecret', { Name: 'db' });
  const input = { SecretId: 'db', RecoveryWindowInDays: 9 };
  const { DeletionDate } = await secrets<{ DeletionDate: number }>(account.admin, 'DeleteSecret', input);
  await expectCallers(account.admin, 'DeleteSecret', ['administrator']);
  await signIn(page, account.admin, '/secrets/db');
  const day = new Date(DeletionDate * 1000).toLocaleDateString('en-US', { dateStyle: 'medium', timeZone: 'UTC' });
  await expect(page.getByText(`until it is destroyed on ${day}`)).toBeVisible();
  await signIn(page, await account.createUser('reader', ['secretsmanager:DescribeSecret']), '/secrets/db');
  await expect(page.getByText(/until it is destroyed between .* and /)).toBeVisible();
});

test("an operator's overview shows a deadline once", async ({ page, operator, account }) => {
  const Name = `expiring-${account.id}`;
  const Attributes = { Timestamp: new Date(Date.now() + 86_400_000).toISOString() };
  const Policies = JSON.stringify([{ Type: 'Expiration', Version: '1.0', Attributes }]);
  await operator.client.json('ssm', 'PutParameter', { Name, Value: 'x', Type: 'String', Tier: 'Advanced', Policies });
  // A node looks for deadlines only now and then.
  const warning = (owner: string) =>
    `a parameter expires: arn:aws:ssm:us-east-1:${owner}:parameter/${Name}, due tomorrow`;
  const warnings = [warning(operator.arn.split(':')[4] ?? ''), warning(account.id)];
  await page.route('**/v1/status', (route) => route.fulfill({ json: { warnings } }));
  await signIn(page, operator);
  await expect(page.getByRole('group', { name: 'Expiring parameters' })).toContainText(Name);
  const ofCluster = page.getByRole('group', { name: 'Cluster and its certificates' });
  await expect(ofCluster).toContainText(`:${account.id}:`);
  await expect(ofCluster.getByRole('link')).toHaveCount(1);
  await operator.client.json('ssm', 'DeleteParameter', { Name });
});

test('AWSCURRENT stays on one line on a laptop', async ({ page, account: { admin } }) => {
  await secrets(admin, 'CreateSecret', { Name: 'db', SecretString: 'first' });
  await secrets(admin, 'PutSecretValue', { SecretId: 'db', SecretString: 'second' });
  await page.setViewportSize(laptop);
  await signIn(page, admin, '/secrets/db?tab=versions');
  for (const label of ['AWSCURRENT', 'AWSPREVIOUS'])
    expect(await page.getByText(label, { exact: true }).evaluate((text) => text.getClientRects().length)).toBe(1);
});
