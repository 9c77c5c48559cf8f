import type { Page } from '@playwright/test';
import { GetSecretDeadlines } from '../src/api/admin.gen';
import { isCredentialRejected, isDenied } from '../src/api/errors';
import { searchEvents } from '../src/audit/search';
import { expect, policy, review, signIn, skipTime, test, visit, type User } from './harness';
import type { Keys } from './harness/cluster';
import { allow, button, choose, createKey, createRole, rows, shownCommand, storedPolicy, submit } from './keys';
import { callers, expectAbsent, valueCalls } from './values';

function keysIn(variables: string): Keys {
  const [, accessKeyId = '', secretAccessKey = ''] = /KEY_ID=(\S+).*ACCESS_KEY=(\S+)/s.exec(variables) ?? [];
  return { accessKeyId, secretAccessKey };
}

async function storeValues(admin: User): Promise<void> {
  const { KeyId } = await createKey(admin, 'shop');
  const SecretString = '{"user":"shop","password":"hunter2"}';
  for (const Name of ['production/db', 'production/mail', 'shared/ca', 'staging/db', 'staging/mail', 'staging2/db'])
    await admin.client.json('secretsmanager', 'CreateSecret', { Name, SecretString, KmsKeyId: KeyId });
  for (const Name of ['/staging/host', '/production/host'])
    await admin.client.json('ssm', 'PutParameter', { Name, Value: 'db', Type: 'String' });
}

async function pick(page: Page, field: string, name: string): Promise<void> {
  await page.getByRole('combobox', { name: field }).click();
  await page.getByRole('option', { name, exact: true }).click();
}

const commandOf = async (page: Page) => (await shownCommand(page, 'kmsd command')).split(' ').slice(1);

test('an application gets the keys below a prefix, as with the command', async ({
  page,
  cluster,
  account: { admin },
}) => {
  await createKey(admin, 'web/');
  await signIn(page, admin, '/applications/create');
  const typeKey = async (name: string) => {
    await page.getByRole('combobox', { name: 'Keys to use' }).fill(`${name} `);
    await page.keyboard.press('Escape');
  };
  await page.getByLabel('Name', { exact: true }).fill('checkout');
  await page.getByLabel('Keys to create').fill('pay/tenants');
  await expect(button(page, 'Review')).toBeDisabled();
  await page.getByLabel('Keys to create').fill('pay/tenants/');
  await typeKey('web/');
  await button(page, 'Review').click();
  await expect(page.getByRole('alert')).toContainText('A key has the name web/');
  await button(page, 'Remove web/').click();
  await typeKey('pay/tenants/');
  const command = await commandOf(page);
  for (const name of ['Review', 'Create application']) await button(page, name).click();
  await expect(page.getByText(/The key policies below .* were not checked/)).toBeVisible();
  const variables = await page.getByRole('group', { name: 'Variables' }).locator('pre').innerText();
  const checkout = await cluster.client(keysIn(variables));
  const Tags = [{ TagKey: 'kmsd:prefix', TagValue: 'pay/tenants/' }];
  const { KeyMetadata } = await checkout.kms<{ KeyMetadata: { KeyId: string } }>('CreateKey', { Tags });
  await checkout.kms('Encrypt', { KeyId: KeyMetadata.KeyId, Plaintext: 'eA==' });

  await expect(cluster.kmsd(admin, ...command)).rejects.toThrow('is complete');
  await cluster.kmsd(admin, 'app', 'update', 'checkout', '--create-keys=pay/trials/');
  await page.getByRole('link', { name: 'Open its user' }).click();
  await button(page, 'Leave').click();
  await expect(page.getByRole('main')).toContainText(
    /May use the keys below.*pay\/tenants\/.*May create keys below.*pay\/tenants\/.*pay\/trials\//,
  );
});

test('the right to create keys is not reported as checked', async ({ page, account: { admin } }) => {
  await signIn(page, admin, '/applications/create');
  await page.getByLabel('Name', { exact: true }).fill('checkout');
  await page.getByLabel('Keys to create').fill('pay/tenants/');
  for (const name of ['Review', 'Create application']) await button(page, name).click();
  await expect(page.getByText(/May create keys below .*pay\/tenants\/.* was not checked/)).toBeVisible();
  await expect(page.getByText('No other policy refuses')).toHaveCount(0);
});

test('a team and a person are created as the commands do, listed apart, and removed', async ({
  page,
  cluster,
  account: { admin },
}) => {
  await storeValues(admin);
  await cluster.kmsd(admin, 'app', 'create', 'checkout', '--secret=production/db');
  await cluster.kmsd(admin, 'app', 'create', 'deploy', '--key=shop', '--github=shop/api', '--branch=main');
  await signIn(page, admin, '/teams/-/create');
  await page.getByLabel('Name', { exact: true }).fill('shop');
  await page.getByRole('combobox', { name: 'Secrets to read' }).fill('prod* ');
  await page.keyboard.press('Escape');
  await expect(button(page, 'Review')).toBeDisabled();
  await button(page, 'Remove prod*').click();
  await pick(page, 'Keys to use', 'alias/shop');
  await pick(page, 'Secrets to read', 'shared/ca');
  await pick(page, 'Secrets to write', 'staging/');
  await pick(page, 'Parameters to write', '/staging/');
  const createTeam = await commandOf(page);
  await review(page, 'team-form');
  for (const name of ['Review', 'Create team']) await button(page, name).click();
  await expect(page.getByText('No other policy refuses')).toBeVisible();

  await page.getByRole('link', { name: 'Add a person' }).click();
  await page.getByLabel('Name', { exact: true }).fill('checkout');
  await choose(page, /^Rights in the whole account/, 'Administrator');
  await button(page, 'Review').click();
  await expect(page.getByRole('alert')).toContainText('The name checkout is taken');
  await page.getByLabel('Name', { exact: true }).fill('bob');
  const createUser = await commandOf(page);
  await button(page, 'Review').click();
  await expect(page.getByText('An administrator may do everything in this account')).toBeVisible();
  await button(page, 'Create user').click();
  const bob = await cluster.client(
    keysIn(await page.getByRole('group', { name: 'Variables' }).locator('pre').innerText()),
  );

  await button(page, 'Done').click();

  // The commands find exactly what they would have made.
  const everything = async () => (await admin.client.query('iam', 'GetAccountAuthorizationDetails', {})).text();
  const before = await everything();
  expect(before).not.toContain('kmsd:app-lock-');
  await cluster.kmsd(admin, ...createTeam);
  await expect(cluster.kmsd(admin, ...createUser)).rejects.toThrow('is complete');
  expect(await everything()).toBe(before);

  for (const SecretId of ['staging/db', 'staging/mail'])
    await bob.json('secretsmanager', 'GetSecretValue', { SecretId });
  await admin.client.json('secretsmanager', 'PutSecretValue', { SecretId: 'staging/mail', SecretString: 'new' });
  await bob.query('iam', 'CreateAccessKey', { UserName: 'checkout' });
  const { KeyId } = await bob.kms<{ KeyId: string }>('Encrypt', { KeyId: 'alias/shop', Plaintext: 'AAAA' });
  const GranteePrincipal = (await bob.query('sts', 'GetCallerIdentity', {})).text('Arn');
  await admin.client.kms('CreateGrant', { KeyId, GranteePrincipal, Operations: ['Decrypt'] });
  await visit(page, '/applications');
  await expect(rows(page, 'applications')).toHaveText([/checkout.*Active/, /deploy.*repo:shop\/api/]);
  await visit(page, '/teams');
  await expect(rows(page, 'teams')).toHaveText([/^shopbob/]);
  await page.getByRole('link', { name: 'shop' }).click();
  await expect(page.getByRole('main')).toContainText(/May read and write these secretsstaging\/\*/);
  await review(page, 'team');
  await visit(page, '/users');
  await expect(rows(page, 'people')).toHaveText([/^bobshopAdministratorAccessActive(No use|just now|\d+ min)/]);
  await expect(rows(page, 'users')).toHaveText([/^administrator/]);

  await button(page, 'Remove bob').click();
  await page.getByRole('link', { name: 'See first' }).click();
  await expect(rows(page, 'dependents')).toHaveText([/Their grants on the key stop working/]);
  await expect(rows(page, 'keys')).toHaveText([/alias\/shop.*Encrypt/]);
  await bob.query('sts', 'GetCallerIdentity', {});
  await button(page, 'Remove bob').click();
  await submit(page, 'Remove person');
  expect(await bob.query('sts', 'GetCallerIdentity', {}).catch(isCredentialRejected)).toBe(true);
  await expect(rows(page, 'values')).toHaveText([/staging\/db.*Unchanged/]);
  await expect(rows(page, 'calls')).toHaveText([/CreateAccessKey.*checkout.*kmsd app revoke/]);
  await review(page, 'person-removed');
  await expect(page.getByText('still have access')).toBeHidden();
  expect(await cluster.kmsd(admin, ...(await commandOf(page)))).toContain('staging/db');
  await page.getByRole('link', { name: 'CreateAccessKey' }).click();
  await expect(rows(page, 'Audit events')).toHaveText([/CreateAccessKey.*checkout/]);
});

test('a removal names the sessions that remain, and what it could not search', async ({ page, cluster, account }) => {
  const { id, admin } = account;
  const main = page.getByRole('main');
  const eve = await account.createUser('eve', ['iam:CreateRole', 'sts:AssumeRole', 'ssm:*']);
  const elsewhere = { region: 'eu-west-1' };
  await eve.client.json('ssm', 'PutParameter', { Name: '/host', Value: 'db', Type: 'String' }, elsewhere);
  await eve.client.json('ssm', 'GetParameter', { Name: '/host' }, elsewhere);
  const before = await createRole(cluster, { id, admin: eve }, 'before-move');
  await admin.client.query('iam', 'UpdateUser', { UserName: 'eve', NewPath: '/kmsd-user/' });
  await admin.client.query('iam', 'TagUser', { UserName: 'eve', Tags: [{ Key: 'kmsd:user', Value: 'eve' }] });
  const after = await createRole(cluster, { id, admin: eve }, 'after-move');
  await signIn(page, admin, '/users');
  await button(page, 'Remove eve').click();
  await submit(page, 'Remove person');
  const sessions = rows(page, 'calls').filter({ hasText: 'revoke-sessions' });
  await expect(sessions).toHaveText([/before-move/]);
  await expect(main).toContainText(/CreateRole\S*after-move/);
  expect((await before.client.query('sts', 'GetCallerIdentity', {})).text('Arn')).toContain('before-move');
  expect(await after.client.query('sts', 'GetCallerIdentity', {}).catch(isCredentialRejected)).toBe(true);

  // Only the first page of the report arrives.
  await page.route('**/v1/people/report', (route) =>
    route.request().postData()?.includes('marker') ? route.fulfill({ status: 404 }) : route.fallback(),
  );
  await page.reload();
  await expect(main).toContainText('The report is incomplete');
  await expect(rows(page, 'values')).toHaveText([/host.*eu-west-1Stored/]);
  await expect(main).not.toContainText('records show no');
  await page.unrouteAll({ behavior: 'wait' });
  await button(page, 'Retry').click();
  await expect(sessions).toHaveCount(1);
  await expect(rows(page, 'values')).toHaveCount(1);

  // Stored data, such as a bookmark, may have an address without the ARN.
  const report = new URL(page.url()).hash.slice(1).replace(/&arn=[^&]*/, '');
  const Condition = { StringEquals: { 'aws:RequestedRegion': 'us-east-1' } };
  await signIn(
    page,
    await account.createUser('regional', { Effect: 'Allow', Action: '*', Resource: '*', Condition }),
    report,
  );
  await expect(main).toContainText(
    /Not searchedRegions in which you lack.*Not checked.*may not search every Region.*More may depend.*before-move/,
  );
  await signIn(page, await account.createUser('manager', ['iam:*']), report);
  await expect(main).toContainText('What they set up is not ended');
});

test("a removal spares what others made, and waits for a command's lock", async ({ page, cluster, account }) => {
  const { admin } = account;
  const iam = (operation: string, input: object) => admin.client.query('iam', operation, input);
  await cluster.kmsd(admin, 'team', 'create', 'admins', '--policy=AdministratorAccess');
  await cluster.kmsd(admin, 'team', 'create', 'shop', '--read-secrets=shared/');
  await cluster.kmsd(admin, 'team', 'update', 'shop', '--write-secrets=staging/');
  const ada = keysIn(await cluster.kmsd(admin, 'user', 'create', 'ada', '--team=admins'));
  const bob = await cluster.client(keysIn(await cluster.kmsd(admin, 'user', 'create', 'bob', '--team=shop')));
  const bobIsDenied = () => bob.json('secretsmanager', 'ListSecrets', {}).then(() => false, isDenied);
  const expectRefusal = async (kind: string, name: string, reason: string | RegExp) => {
    for (const text of [name, kind]) await button(page, `Remove ${text}`).click();
    await expect(page.getByRole('dialog').getByRole('alert')).toContainText(reason);
    await submit(page, 'Cancel');
  };
  await iam('CreateUser', { UserName: 'untagged', Path: '/kmsd-user/' });
  await signIn(page, ada, '/users');
  await expectRefusal('person', 'ada', 'your own user');
  await expectRefusal('person', 'untagged', 'was not made by kmsd');
  await button(page, 'Remove untagged').click();
  await iam('DeleteUser', { UserName: 'untagged' });
  await cluster.kmsd(admin, 'user', 'create', 'untagged', '--auditor');
  await button(page, 'Remove person').click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('was replaced or moved');
  await submit(page, 'Cancel');
  await visit(page, '/teams');
  await expectRefusal('team', 'admins', 'You belong to this team');

  const inline = { RoleName: 'team-shop', PolicyName: 'extra' };
  await iam('PutRolePolicy', { ...inline, PolicyDocument: policy(['kms:ListKeys']) });
  await expectRefusal('team', 'shop', 'the inline policy extra');
  await iam('DeleteRolePolicy', inline);
  const borrowed = { UserName: 'untagged', PolicyArn: `arn:aws:iam::${account.id}:policy/kmsd-team/kmsd-team-shop` };
  await iam('AttachUserPolicy', borrowed);
  await expectRefusal('team', 'shop', 'Detach it there first');
  await iam('DetachUserPolicy', borrowed);

  await iam('TagRole', { RoleName: 'team-shop', Tags: [{ Key: 'kmsd:app-lock-KILLED', Value: '' }] });
  for (const name of ['Remove shop', 'Remove team']) await button(page, name).click();
  await expect(page.getByText('Waiting for a command that changes team-shop')).toBeVisible();
  expect(await bobIsDenied()).toBe(false);
  await skipTime(page, 61_000);
  await expect(rows(page, 'teams')).toHaveText([/^admins/]);
  expect(await bobIsDenied()).toBe(true);
  expect((await iam('GetAccountAuthorizationDetails', {})).text()).not.toContain('team-shop');
});

test("a team's removal names the key and the rotation that need the team", async ({ page, cluster, account }) => {
  const { id, admin } = account;
  const KeyId = (await createKey(admin, 'vault')).Arn;
  await cluster.kmsd(admin, 'team', 'create', 'pay', '--policy=AdministratorAccess');
  await cluster.kmsd(admin, 'team', 'create', 'idle', '--no-rights');
  const bob = keysIn(await cluster.kmsd(admin, 'user', 'create', 'bob', '--team=pay'));
  await cluster.kmsd(admin, 'key', 'share', KeyId, '--team=pay', '--admin');
  const { Statement: shares } = await storedPolicy(admin, KeyId);
  const Policy = policy(
    allow('Read', id, ['kms:DescribeKey', 'kms:GetKeyPolicy', 'kms:ListGrants']),
    ...shares.slice(1),
  );
  await admin.client.kms('PutKeyPolicy', { KeyId, Policy, BypassPolicyLockoutSafetyCheck: true });
  await admin.client.json('secretsmanager', 'CreateSecret', { Name: 'db', SecretString: 'x' });
  await cluster.kmsd(bob, 'secret', 'rotate', 'db', '--every=30d');
  const dialog = page.getByRole('dialog');

  await signIn(page, admin, '/teams');
  await button(page, 'Remove idle').click();
  await expect(dialog).toContainText('Its members lose its rights');
  await expect(page.locator('[data-loading]')).toHaveCount(0);
  await expect(dialog).not.toContainText(/depend on the team|Not checked/);
  await submit(page, 'Cancel');
  await button(page, 'Remove pay').click();
  await expect(dialog.getByRole('listitem')).toContainText([
    /^alias\/vault.*Nobody else can change/,
    /^secret:db.*rotation/,
  ]);
  await review(page, 'team-remove');

  await signIn(page, await account.createUser('manager', ['iam:*']), '/teams');
  await button(page, 'Remove pay').click();
  await expect(dialog).toContainText(/Not checked: keys that the team owns or alone administers.*\(no permission\)/);
  await submit(page, 'Remove team');
  await expect(rows(page, 'teams')).toHaveText([/^idle/]);
});

test('a creation without the lock stops for a namesake, and can be continued', async ({ page, account }) => {
  const iam = (operation: string, input: object) => account.admin.client.query('iam', operation, input);
  const manager = await account.createUser('manager', ['iam:Get*', 'iam:List*', 'iam:Create*', 'iam:TagUser']);
  await signIn(page, manager, '/users/-/create');
  await page.getByLabel('Name', { exact: true }).fill('eve');
  await choose(page, /^Rights in the whole account/, 'Auditor');
  for (const name of ['Review', 'Create user']) await button(page, name).click();
  await expect(page.getByRole('alert')).toContainText('iam:AttachUserPolicy');
  await iam('PutUserPolicy', { UserName: 'manager', PolicyName: 'attach', PolicyDocument: policy(['iam:Attach*']) });
  const AccessKeyId = (await iam('CreateAccessKey', { UserName: 'eve' })).child('AccessKey').text('AccessKeyId');
  await button(page, 'Create user').click();
  await expect(page.getByRole('alert')).toContainText('has completed eve meanwhile');
  await iam('DeleteAccessKey', { UserName: 'eve', AccessKeyId });
  await button(page, 'Create user').click();
  await expect(page.getByText('eve is created')).toBeVisible();
  expect((await iam('GetUser', { UserName: 'eve' })).text()).not.toContain('kmsd:app-lock-');
});

test('a developer sees their own values and warnings, and causes no denial', async ({
  page,
  context,
  cluster,
  balancer,
  account: { id, admin },
}) => {
  await storeValues(admin);
  // The built-in function cannot rotate a binary value.
  const RotationLambdaARN = `arn:aws:lambda:us-east-1:${id}:function:kmsd-random-password`;
  for (const SecretId of ['production/mail', 'staging/mail']) {
    await admin.client.json('secretsmanager', 'PutSecretValue', { SecretId, SecretBinary: 'AAAA' });
    await admin.client.json('secretsmanager', 'RotateSecret', {
      SecretId,
      RotationLambdaARN,
      RotationRules: { AutomaticallyAfterDays: 30 },
    });
  }
  await expect.poll(() => admin.client.admin(GetSecretDeadlines, {})).toMatchObject({ counts: { secret_rotation: 2 } });
  await cluster.kmsd(
    admin,
    'team',
    'create',
    'shop',
    '--write-secrets=staging/',
    '--read-secrets=shared/',
    '--read-parameters=/staging/',
  );
  await signIn(page, keysIn(await cluster.kmsd(admin, 'user', 'create', 'bob', '--team=shop')));
  await expect(rows(page, 'Your secrets').getByRole('link')).toHaveText(['shared/ca', 'staging/db', 'staging/mail']);
  await expect(rows(page, 'Your parameters').getByRole('link')).toHaveText(['/staging/host']);
  await expect(page.locator('.check')).toHaveText([/The rotation of staging\/mail/]);
  await review(page, 'overview-developer');
  await expect(page.getByRole('main')).not.toContainText(/production|Not checked/);

  await page.getByRole('link', { name: 'Browse secrets' }).click();
  const names = page.getByRole('table', { name: 'Secrets', exact: true }).getByRole('link');
  await expect(names).toHaveText(['staging/', 'shared/ca']);
  await choose(page, /^Access/, 'All');
  await expect(names).toHaveText(['production/', 'staging/', 'shared/ca', 'staging2/db']);
  await names.nth(1).click();
  await expect(names).toHaveText(['staging/db', 'staging/mail']);
  await names.first().click();
  expect(valueCalls(balancer)).toEqual([]);

  await context.grantPermissions(['clipboard-read', 'clipboard-write']);
  await button(page, 'Choose what to copy').click();
  await expect(rows(page, 'Fields')).toHaveCount(2);
  await review(page, 'secret-copy');
  await button(page, 'Copy: Value of password').click();
  await expect.poll(() => page.evaluate(() => navigator.clipboard.readText())).toBe('hunter2');
  await expectAbsent(page, 'hunter2');
  await expect.poll(() => callers(admin, 'GetSecretValue')).toContain('bob');
  expect((await searchEvents(admin.client, { principal: 'bob', refused: true })).events).toEqual([]);
});

test('the report names a member that may still serve the person', async ({ page, operator }) => {
  const members = [
    { memberId: '1', name: 'kms1' },
    { memberId: '2', name: 'kms2', staleReadsUntil: '2030-01-02T00:00:00Z' },
  ];
  await page.route('**/v1/members*', (route) => route.fulfill({ json: { members } }));
  await signIn(page, operator, '/users/-/departure?user=AIDAAAAAAAAAAAAAAAAAA');
  await expect(page.getByRole('main')).toContainText(/kms2 is unreachable.*stale-reads stop/);
  await expect(page.getByRole('main')).not.toContainText('kms1');
});
