import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Page } from '@playwright/test';
import { marks, ownPolicy } from '../src/iam/layout';
import { expect, review, signIn, test, visit, type User } from './harness';
import type { Cluster } from './harness/cluster';
import { button, choose, member, next, pickPrincipal, rows, submit } from './keys';

/** Gives each of two teams an application, and returns a function that runs the administrator's commands. */
async function handOver(cluster: Cluster, admin: User) {
  const kmsd = (line: string) => cluster.kmsd(admin, ...line.split(' '));
  await kmsd('team create pay --own pay/');
  await kmsd('team create web --no-rights');
  await kmsd('app create checkout --read-secrets pay/ --team pay');
  await kmsd('app create storefront --no-rights --team web');
  return kmsd;
}

const edition = (name: string) => readFileSync(`../wire/apis/rights/testdata/editions/${name}.json`, 'utf8');
const command = (page: Page, purpose: string) => page.getByRole('group', { name: purpose }).locator('pre').innerText();
const knownApps = (page: Page) => page.getByRole('listitem').filter({ hasText: 'run by team' });

test('the pages say who runs an application, and how to end a leak', async ({ page, account: { admin }, cluster }) => {
  const kmsd = await handOver(cluster, admin);
  const runShown = async (purpose: string, flag: string) =>
    kmsd(`${(await command(page, purpose)).replace('kmsd ', '').replace(' --env-file FILE', '')} ${flag}`);
  const main = page.getByRole('main');
  await signIn(page, admin, '/teams/team-pay');
  await expect(main).toContainText(/Runs these applications, and has their rightscheckoutLast/);
  await review(page, 'team-runs');
  await page.getByRole('link', { name: 'checkout' }).click();
  await expect(main).toContainText(/Run byteam pay.*May read these secrets/);
  await runShown('Issue', '--json');
  await page.reload();
  await expect(rows(page, 'Access keys')).toHaveText([/Active/]);
  await review(page, 'app-run-by');
  await page.getByRole('button', { name: /^Delete AKIA/ }).click();
  await expect(page.getByRole('dialog')).toContainText('kmsd app revoke checkout --env-file FILE');
  await review(page, 'app-key-delete');
  await button(page, 'Cancel').click();
  await runShown('After a leak', '--yes');
  await page.reload();
  await expect(main).toContainText('No access keys');

  await kmsd('app create deploy --no-rights --github shop/api --branch main');
  await visit(page, '/applications/roles/deploy');
  await expect(main).toContainText('kmsd app revoke deploy');
  await review(page, 'app-role');
  await kmsd('user create bob --team pay');
  await visit(page, '/users/bob');
  await expect(main).toContainText(/kmsd user delete bob.*kmsd user create bob --team TEAM --invite/s);
  await expect(main).not.toContainText('rotate bob --invite');

  await visit(page, '/keys/create');
  await next(page, 'Name the key');
  await page.getByLabel('Alias').fill('orders');
  await next(page, 'Choose who has access');
  await pickPrincipal(page, 'Key users', 'checkout');
  await next(page, 'Review and create');
  await button(page, 'Create key').click();
  await expect(page.getByText('run by team pay, whose members').first()).toBeVisible();
});

test('the pages list shared keys, and say if there may be more', async ({ page, account, cluster }) => {
  const kmsd = await handOver(cluster, account.admin);
  await kmsd('key create orders');
  await kmsd('key share orders --app checkout --only encrypt');
  await kmsd('key share orders --team web');
  const main = page.getByRole('main');
  const checkout = '/applications/users/checkout';
  await signIn(page, account.admin, '/teams/team-web');
  await expect(rows(page, 'shared keys')).toHaveText(['alias/ordersus-east-1Use']);
  await visit(page, '/teams/team-pay');
  await expect(main).toContainText('No key is shared with them directly');
  await visit(page, checkout);
  await expect(rows(page, 'shared keys')).toHaveText(['alias/ordersus-east-1Encrypt only']);
  await expect(main).not.toContainText('Not listed');
  await review(page, 'app-shared-keys');

  const report = '**/v1/people/report';
  const endless = { shares: [{ key: 'a', level: 'use' }], nextMarker: 'more' };
  await page.route(report, (route) => route.fulfill({ json: endless }));
  await page.reload();
  await expect(main).toContainText(/Shared keys \(10\+\).*Not listed: any other shares/);
  await page.unroute(report);

  for (const [name, more] of Object.entries({ reader: [], searcher: ['cloudtrail:LookupEvents'] })) {
    await signIn(page, await account.createUser(name, ['iam:Get*', 'iam:List*', ...more]), checkout);
    await expect(main).toContainText('Not listed: shares of keys');
    await expect(main).not.toContainText('No key is shared');
    await review(page, `app-shared-keys-${name}`);
  }
  expect(await kmsd('audit search --denied')).not.toContain('GetDepartureReport');
});

test('the lists show what a team owns, and who is only invited', async ({ page, account, cluster }) => {
  const kmsd = await handOver(cluster, account.admin);
  await member(cluster, account, 'bob', 'pay');
  await kmsd('user create ann --team web --invite');
  await kmsd('user create cy --team web --invite');
  const Tags = [{ Key: 'kmsd:invited', Value: '2020-01-01T00:00:00Z' }];
  await account.admin.client.query('iam', 'TagUser', { UserName: 'cy', Tags });
  await signIn(page, account.admin, '/teams');
  await expect(rows(page, 'teams')).toHaveText([/^paybobpay\//, /^webann, cy–/]);
  await review(page, 'teams-own');
  await visit(page, '/users');
  await expect(rows(page, 'people')).toHaveText([/^ann.*Invited/, /^bob.*Active/, /^cy.*Invitation expired/]);
  await review(page, 'people-invited');
  await page.getByRole('link', { name: 'ann' }).click();
  await expect(page.getByRole('main')).toContainText('StateInvited');
});

test("a member keeps the developer's console, and sees what a share reaches", async ({ page, account, cluster }) => {
  const kmsd = await handOver(cluster, account.admin);
  const bob = await member(cluster, account, 'bob', 'pay');
  await kmsd('key create pay/orders');
  await bob.client.json('secretsmanager', 'CreateSecret', {
    Name: 'pay/db',
    SecretString: 'x',
    KmsKeyId: 'alias/pay/orders',
  });
  await bob.client.json('ssm', 'PutParameter', { Name: '/pay/eu/host', Value: 'db', Type: 'String' });
  const main = page.getByRole('main');
  await signIn(page, bob);
  await page.getByRole('link', { name: 'pay/db' }).click();
  await expect(page.getByRole('link', { name: 'Keys', exact: true })).toBeVisible();
  await expect(page.getByRole('link', { name: /^(People|Teams|Roles)$/ })).toHaveCount(0);
  await page.getByRole('tab', { name: 'Who can read it' }).click();
  await expect(main).toContainText('checkout');
  await visit(page, `/parameters/${encodeURIComponent('/pay/eu/host')}`);
  await expect(page.getByRole('heading', { level: 1, name: 'host' })).toBeVisible();
  await page.getByRole('tab', { name: 'Who can read it' }).click();
  await expect(main).toContainText('team-pay');
  await choose(page, /^How it is read/, /path \/$/);
  await expect(main).toContainText('this path, ask an administrator');
  await choose(page, /^How it is read/, /path \/pay\/eu$/);
  await expect(main).toContainText(/Who can use this path.*team-pay/);
  await page.getByRole('link', { name: 'Applications' }).click();
  await expect(rows(page, 'applications').getByRole('link')).toHaveText(['checkout']);
  await review(page, 'member-applications');
  await page.getByRole('link', { name: 'checkout' }).click();
  await expect(main).toContainText(/Run byteam pay.*May read these secrets.*kmsd app rotate checkout/s);

  await visit(page, '/keys');
  await page.getByRole('link', { name: 'pay/orders' }).click();
  await page.getByRole('tab', { name: 'Who can use it' }).click();
  await button(page, 'Share').click();
  await page.getByRole('dialog').getByLabel('Application').fill('checkout');
  await submit(page, 'Share');
  const outcome = page.getByRole('status', { name: 'Outcome' });
  await expect(outcome).toContainText('run by team pay');
  await expect(rows(page, 'Shares')).toHaveText([/checkout.*run by team pay/]);
  await review(page, 'share-run-by');
  await button(page, 'Remove app checkout').click();
  await submit(page, 'Remove');
  await expect(outcome).toContainText(/pay\/db.*kmsd app revoke checkout/);
  expect(await kmsd('audit search --denied --user bob')).not.toContain('AccessDenied');
});

test("a person's report names their addresses and their teams' applications", async ({ page, account, cluster }) => {
  const kmsd = await handOver(cluster, account.admin);
  await kmsd('app rotate checkout');
  const bob = await member(cluster, account, 'bob', 'pay');
  await bob.client.json('secretsmanager', 'CreateSecret', { Name: 'pay/db', SecretString: 'x' });
  await signIn(page, account.admin, '/users');
  await button(page, 'Remove bob').click();
  await expect(knownApps(page)).toHaveText(['checkout, run by team pay']);
  await submit(page, 'Remove person');
  await expect(page.getByText('The audit log reaches back')).toBeVisible();
  const search = new EventEmitter();
  const released = once(search, 'released');
  await page.route('**/v1/people/report', async (route) => {
    if (!route.request().postData()?.includes('"teams"')) await released;
    await route.fallback();
  });
  await page.reload();
  await expect(page.getByRole('main')).toContainText(/kmsd app revoke checkout.*The report is still loading/s);
  search.emit('released');
  await expect(rows(page, 'addresses')).toHaveText([/^(127\.0\.0\.1|::1)/]);
  await expect(knownApps(page)).toHaveText(['checkout, run by team pay']);
  await expect(page.getByRole('main')).toContainText('kmsd app revoke checkout --env-file FILE');
  await expect(page.getByRole('main')).not.toContainText('finish any open rotation');
  await review(page, 'person-applications');
  await expect(page.getByRole('main')).not.toContainText('Addresses are missing');

  // The report does not ask for a revocation twice.
  await kmsd('app revoke checkout --yes');
  await kmsd('app rotate checkout');
  await page.reload();
  await expect(page.getByRole('main')).toContainText(
    /no access key from the time of their access.*user report checkout/,
  );
  await expect(page.getByRole('main')).not.toContainText('kmsd app revoke checkout');

  // A subject's teams are unknown.
  const report = '/users/-/departure?issuer=https://id.test&subject=carol';
  await visit(page, report);
  await expect(knownApps(page)).toHaveText([/checkout/, /storefront/]);
  await signIn(page, await account.createUser('lister', ['iam:ListUsers']), report);
  await expect(page.getByRole('main')).toContainText(/Not checked: applications whose.*\(no permission\)/);
});

test('a removed team loses its run policy, and its namesake runs nothing', async ({ page, account, cluster }) => {
  const { client } = account.admin;
  const kmsd = await handOver(cluster, account.admin);
  // The policy of a prefix stays, because it may have been edited.
  await client.query('iam', 'CreatePolicyVersion', {
    PolicyArn: `arn:aws:iam::${account.id}:policy/kmsd-own/kmsd-own-${client.region}-pay`,
    PolicyDocument: edition('owner-2'),
  });
  const bob = await member(cluster, account, 'bob', 'pay');
  await kmsd('user update bob --admin');
  await signIn(page, bob, '/teams');
  await button(page, 'Remove pay').click();
  await expect(knownApps(page)).toHaveText(['checkout, run by team pay']);
  await review(page, 'team-remove-applications');
  await submit(page, 'Remove team');
  const policies = (await client.query('iam', 'ListPolicies', { Scope: 'Local' })).list('Policies');
  const names = policies.map((policy) => policy.text('PolicyName')).sort();
  const prefixPolicy = `kmsd-own-${client.region}-pay`;
  expect(names).toEqual(['kmsd-app-checkout', 'kmsd-app-storefront', prefixPolicy, 'kmsd-run-web', 'kmsd-team-web']);

  const main = page.getByRole('main');
  await visit(page, '/applications/users/checkout');
  await expect(main).toContainText('Run byNo team');
  await kmsd('team create pay --no-rights');
  await kmsd('app create billing --no-rights --team pay');
  await page.reload();
  await expect(main).toContainText('Run byNo team');
  await visit(page, '/teams/team-pay');
  await expect(main).toContainText('has their rightsbillingLast');
});

test('an earlier edition is shown as rights, and gains nothing by a repeated creation', async ({ page, account }) => {
  const { client } = account.admin;
  const { PolicyName, PolicyArn } = ownPolicy('app', 'old', account.id);
  await client.query('iam', 'CreateUser', { UserName: 'old', ...marks('app', 'old') });
  await client.query('iam', 'CreatePolicy', {
    PolicyName,
    PolicyDocument: edition('reader-1'),
    ...marks('app', 'old'),
  });
  await client.query('iam', 'AttachUserPolicy', { UserName: 'old', PolicyArn });
  const everything = async () => (await client.query('iam', 'GetAccountAuthorizationDetails', {})).text();
  const before = await everything();
  await signIn(page, account.admin, '/applications/users/old');
  await expect(page.getByText('May read these secrets')).toBeVisible();
  await visit(page, '/applications/create');
  await page.getByLabel('Name', { exact: true }).fill('old');
  await page.getByRole('combobox', { name: 'Secrets to read' }).fill('pay/ ');
  await page.keyboard.press('Escape');
  await button(page, 'Review').click();
  await expect(page.getByRole('alert')).toContainText('The name old is taken');
  expect(await everything()).toBe(before);
});
