import type { Page } from '@playwright/test';
import { isDenied } from '../src/api/errors';
import { expect, markup, policy, review, signIn, test, visit, type Account } from './harness';
import { button, createKey, createRole, member, rows, runInShell } from './keys';

function ownerStatement({ id }: Account) {
  return { Effect: 'Allow', Principal: { AWS: `arn:aws:iam::${id}:root` }, Action: 'kms:*', Resource: '*' };
}

/** Creates a key whose policy denies Encrypt to one user, who then tries it. */
async function refuseACall(account: Account) {
  const { client } = account.admin;
  const app = await account.createUser('reports-app', ['kms:*']);
  const Policy = policy(ownerStatement(account), {
    Sid: 'ReportsOnlyRead',
    Effect: 'Deny',
    Principal: { AWS: app.arn },
    Action: 'kms:Encrypt',
    Resource: '*',
  });
  const created = await client.kms<{ KeyMetadata: { KeyId: string } }>('CreateKey', { Policy, Description: markup });
  const { KeyId } = created.KeyMetadata;
  await client.kms('Encrypt', { KeyId, Plaintext: 'AAAA' });
  await app.client.kms('DescribeKey', { KeyId });
  expect(await app.client.kms('Encrypt', { KeyId, Plaintext: 'AAAA' }).catch(isDenied)).toBe(true);
  return KeyId;
}

function eventNames(page: Page) {
  return page.getByRole('table', { name: 'Audit events' }).getByRole('rowheader');
}

/** Searches until the events are the expected ones. Nodes copy each other's records asynchronously. */
async function expectEvents(page: Page, names: string[]): Promise<void> {
  await expect(async () => {
    await page.getByRole('button', { name: 'Search', exact: true }).click();
    await expect(page.locator('[data-loading]')).toHaveCount(0);
    await expect
      .poll(async () => (await eventNames(page).allInnerTexts()).sort(), { timeout: 3000 })
      .toEqual(names.toSorted());
  }).toPass({ timeout: 120_000 });
}

function repairCommand(page: Page) {
  return page.getByRole('group', { name: 'Command that allows it' }).locator('pre');
}

async function choose(page: Page, label: string, option: string): Promise<void> {
  await page.getByRole('button', { name: new RegExp(`^${label}`) }).click();
  await page.getByRole('option', { name: option, exact: true }).click();
}

test("an administrator searches a key's events and learns why one was refused", async ({ page, account, cluster }) => {
  const keyId = await refuseACall(account);
  await signIn(page, account.admin, '/audit');
  await page.getByLabel('Key', { exact: true }).fill(keyId);
  await expectEvents(page, ['CreateKey', 'Encrypt', 'Encrypt']);
  await page.getByRole('button', { name: 'kmsd command' }).click();
  await expect(page.getByText('kmsd audit search')).toContainText(keyId);
  const command = (await page.getByText('kmsd audit search').innerText()).split(' ').slice(1);
  expect((await cluster.kmsd(account.admin, ...command)).split('\n')).toHaveLength(4);
  await review(page, 'audit');

  await page.getByRole('button', { name: 'CreateKey' }).click();
  await expect(page.getByRole('dialog').getByRole('group', { name: 'Audit record' }).last()).toContainText(
    'onerror=alert(1)',
  );
  await page.keyboard.press('Escape');
  await expect(page.getByRole('button', { name: 'CreateKey' })).toBeFocused();

  await button(page, 'More filters').click();
  await choose(page, 'Show', 'Refused or failed');
  await expect(eventNames(page)).toHaveText(['Encrypt']);
  await page.getByRole('button', { name: 'Why?' }).click();
  await expect(page.getByRole('dialog')).toContainText('It is denied by “ReportsOnlyRead” in the key policy.');
  await expect(repairCommand(page)).toHaveCount(0);
  await review(page, 'audit-refused');

  await page.keyboard.press('Escape');
  await account.admin.client.kms('PutKeyPolicy', { KeyId: keyId, Policy: policy(ownerStatement(account)) });
  await page.getByRole('button', { name: 'Why?' }).click();
  await expect(page.getByRole('dialog')).toContainText("Today's policies allow this call");
});

test('"Why?" offers the command that repairs a refused call', async ({ page, account, cluster }) => {
  const { admin } = account;
  const { KeyId } = await createKey(admin, 'orders');
  await runInShell(cluster, admin, 'printf x | kmsd secret put web/db-backup --key orders');
  await admin.client.json('ssm', 'PutParameter', { Name: '/web/url', Value: 'x', Type: 'SecureString' });
  await cluster.kmsd(admin, 'team', 'create', 'pay', '--own', 'pay/');
  const bob = (await member(cluster, account, 'bob', 'pay')).client;
  await cluster.kmsd(admin, 'app', 'create', 'shop', '--no-rights');
  const key = (await admin.client.query('iam', 'CreateAccessKey', { UserName: 'shop' })).child('AccessKey');
  const shop = await cluster.client({
    accessKeyId: key.text('AccessKeyId'),
    secretAccessKey: key.text('SecretAccessKey'),
  });
  const job = (await createRole(cluster, account, 'job')).client;
  await admin.client.query('iam', 'PutRolePolicy', {
    RoleName: 'job',
    PolicyName: 'list',
    PolicyDocument: policy(['kms:ListKeys']),
  });
  const SecretId = 'web/db-backup';
  const cases = [
    ['shop', 'secretsmanager', 'GetSecretValue', { SecretId }, 'app update shop'],
    [
      'bob',
      'secretsmanager',
      'PutSecretValue',
      { SecretId, SecretString: 'y', ClientRequestToken: KeyId },
      'team update pay',
    ],
    ['bob', 'ssm', 'GetParameter', { Name: '/web/url', WithDecryption: true }, 'team update pay'],
    ['shop', 'ssm', 'GetParametersByPath', { Path: '/web' }, 'app update shop'],
    ['shop', 'ssm', 'PutParameter', { Name: 'flat', Value: 'x', Type: 'String' }, 'app update shop'],
    ['shop', 'secretsmanager', 'CreateSecret', { Name: 'shop-backup' }, 'app update shop --write-secrets shop-backup'],
    ['job', 'kms', 'GenerateDataKey', { KeyId, NumberOfBytes: 32 }, 'key share'],
    ['shop', 'kms', 'Encrypt', { KeyId, Plaintext: 'AAAA' }, 'key share'],
  ] as const;
  await signIn(page, admin, '/audit?show=refused');
  await button(page, 'More filters').click();
  for (const [caller, service, operation, input, command] of cases) {
    const client = { shop, bob, job }[caller];
    expect(await client.json(service, operation, input).catch(isDenied)).toBe(true);
    await page.getByLabel('Event name').fill(operation);
    await page.getByLabel('Caller').fill(caller);
    await expectEvents(page, [operation]);
    await page.getByRole('button', { name: 'Why?' }).click();
    await expect(repairCommand(page)).toContainText(`kmsd ${command}`);
    if (caller === 'bob') await expect(page.getByRole('dialog')).toContainText('and list the names of all');
    if (operation === 'Encrypt') {
      await expect(rows(page, 'Policies evaluated').filter({ hasText: 'Key policy' })).toContainText('Defers to IAM');
      await expect(page.getByRole('dialog')).toContainText('You can let app shop use the key');
      await review(page, 'audit-repair');
    }
    await runInShell(cluster, admin, await repairCommand(page).innerText());
    await client.json(service, operation, input);
    await page.keyboard.press('Escape');
  }
});

test('lookups are hidden until the reader includes them, unless they were refused', async ({
  page,
  account,
  cluster,
  operator,
}) => {
  const { KeyId } = await createKey(account.admin, 'orders');
  await cluster.kmsd(account.admin, 'app', 'create', 'shop', '--key', 'orders');
  const key = (await account.admin.client.query('iam', 'CreateAccessKey', { UserName: 'shop' })).child('AccessKey');
  const shop = await cluster.client({
    accessKeyId: key.text('AccessKeyId'),
    secretAccessKey: key.text('SecretAccessKey'),
  });
  await shop.kms('Encrypt', { KeyId, Plaintext: 'AAAA' });
  await account.admin.client.kms('GetKeyRotationStatus', { KeyId });
  expect(await shop.kms('ListGrants', { KeyId }).catch(isDenied)).toBe(true);
  const notice = page.getByText('Successful lookups, such as DescribeKey, are hidden');
  const pages = [
    ['audit-lookups', account.admin, '/audit'],
    ['audit-all-lookups', operator, '/all-accounts/audit'],
  ] as const;
  for (const [name, user, path] of pages) {
    await signIn(page, user, `${path}?key=${KeyId}`);
    await expectEvents(page, ['CreateKey', 'CreateAlias', 'Encrypt', 'ListGrants']);
    await expect(rows(page, 'Audit events').filter({ hasText: 'Encrypt' })).toContainText('shop Application');
    await expect(notice).toBeVisible();
    await review(page, name);
    await page.getByLabel('Include lookups').click();
    await expect(eventNames(page).filter({ hasText: 'GetKeyRotationStatus' })).toHaveCount(1);
    await expect(notice).toBeHidden();

    await page.getByLabel('Include lookups').click();
    await button(page, 'More filters').click();
    await page.getByLabel('Event name').fill('GetKeyRotationStatus');
    await expectEvents(page, ['GetKeyRotationStatus']);
    await expect(notice).toBeHidden();
  }
});

test('a search can be narrowed by time, continued, and come up empty', async ({ page, account }) => {
  await Promise.all(Array.from({ length: 60 }, () => account.admin.client.kms('GenerateRandom', { NumberOfBytes: 1 })));
  await signIn(page, account.admin, '/audit');
  await button(page, 'More filters').click();
  await page.getByLabel('Event name').fill('GenerateRandom');
  await page.getByRole('button', { name: /^Time/ }).click();
  await page.getByRole('radio', { name: 'Last 1 hour' }).check();
  await page.getByRole('button', { name: 'Apply' }).click();
  await expectEvents(page, Array<string>(50).fill('GenerateRandom'));
  await page.getByRole('button', { name: 'Search older events' }).click();
  await expect(page.getByText('60 events in all')).toBeVisible();

  await page.getByLabel('Event name').fill(markup);
  await page.keyboard.press('Enter');
  await expect(page.getByText('Values must match exactly')).toBeVisible();
});

test('three filters are shown, and the others on demand or if they are set', async ({ page, account }) => {
  const labels = page.getByRole('search').locator('label');
  const main = ['Key', 'Caller', 'Time'];
  await signIn(page, account.admin, '/audit');
  await expect(labels).toHaveText(main);
  await review(page, 'audit-filters');
  await button(page, 'More filters').click();
  await expect(labels).toHaveCount(10);
  await review(page, 'audit-more-filters');
  await page.getByLabel('Event name').fill('CreateUser');
  await button(page, 'Fewer filters').click();
  await expect(labels).toHaveText([...main, 'Event name']);
  await visit(page, '/audit?show=changes&secret=db&source=kms.amazonaws.com');
  await expect(labels).toHaveText([...main, 'Show', 'Secret', 'Service']);
  await page.getByLabel('Secret', { exact: true }).clear();
  await expect(page.getByLabel('Secret', { exact: true })).toBeFocused();
});

test('an auditor who may not ask why is told the permission', async ({ page, account }) => {
  await refuseACall(account);
  await signIn(page, await account.createUser('auditor', ['cloudtrail:LookupEvents']), '/audit?user=reports-app');
  await expectEvents(page, ['DescribeKey', 'Encrypt']);
  await page.getByRole('button', { name: 'Why?' }).click();
  await expect(page.getByRole('dialog')).toContainText('permission kmsd:ExplainAccess');
  await expect(page.getByRole('dialog')).toContainText('is not authorized to perform: kms:Encrypt');
  await expect(page.getByRole('dialog')).not.toContainText('ReportsOnlyRead');
});

test("an operator searches another account's events", async ({ page, account, operator }) => {
  await refuseACall(account);
  await signIn(page, operator, '/all-accounts/audit');
  await button(page, 'More filters').click();
  await page.getByRole('textbox', { name: 'Account' }).fill(account.id);
  await page.getByLabel('Caller').fill('reports-app');
  await expectEvents(page, ['DescribeKey', 'Encrypt']);
  await review(page, 'audit-all-accounts');
  await page.getByRole('button', { name: 'Why?' }).click();
  await expect(page.getByRole('dialog')).toContainText('ReportsOnlyRead');
});

test('the start page leaves out "not found", and leads to a failed rotation', async ({ page, account }) => {
  const { admin } = account;
  const call = (operation: string, input: object) => admin.client.json('secretsmanager', operation, input);
  await expect(call('DescribeSecret', { SecretId: 'seed' })).rejects.toThrow();
  await signIn(page, admin, '/audit?show=refused');
  await expectEvents(page, ['DescribeSecret']);
  await visit(page, '/');
  const check = page.getByRole('group', { name: 'Refused or failed calls' });
  await expect(page.locator('.check:visible')).toHaveText([/root user/]);
  await review(page, 'overview-folded');
  await page.getByRole('button', { name: /^\d+ checks found nothing wrong/ }).click();
  await expect(check).toContainText('None');
  await review(page, 'overview-unfolded');

  // The built-in function cannot rotate a binary value.
  await call('CreateSecret', { Name: 'seed', SecretBinary: 'AAAA' });
  const RotationLambdaARN = `arn:aws:lambda:us-east-1:${account.id}:function:kmsd-random-password`;
  await call('RotateSecret', { SecretId: 'seed', RotationLambdaARN, RotationRules: { AutomaticallyAfterDays: 30 } });
  const row = (name: string) => page.getByRole('row').filter({ hasText: name }).first();
  await visit(page, '/audit?secret=seed');
  await expect(async () => {
    await page.getByRole('button', { name: 'Search', exact: true }).click();
    await expect(row('RotationFailed').getByText('Failed', { exact: true })).toBeVisible({ timeout: 3000 });
  }).toPass({ timeout: 120_000 });
  await expect(row('GetSecretValue')).toContainText('via Secrets Manager');
  await expect(row('RotateSecret')).not.toContainText('via');
  await review(page, 'audit-failed-rotation');

  await visit(page, '/');
  await check.getByRole('link', { name: 'See why' }).click();
  await expect(eventNames(page).last()).toHaveText('RotationFailed');
});

test('a period that is wholly out of reach is refused', async ({ page, account }) => {
  const daysAgo = (days: number) => new Date(Date.now() - days * 86_400_000).toISOString();
  await signIn(page, account.admin, `/audit?period=${daysAgo(180)}/${daysAgo(91)}`);
  await expect(page.getByRole('alert')).toContainText(/Nothing was searched.*An operator with kmsd:SearchAudit/);
  await expect(page.getByText('No events match')).toHaveCount(0);
  await visit(page, `/audit?period=${daysAgo(180)}/${daysAgo(89)}`);
  await expect(page.getByText(/^No (events )?match/)).toBeVisible();
  await expect(page.getByText('Nothing was searched')).toHaveCount(0);
});
