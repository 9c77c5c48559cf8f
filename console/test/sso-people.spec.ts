import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test, type Page } from '@playwright/test';
import { accountMenu } from './harness';
import { ClusterNode, freePort } from './harness/node';
import { shared, type Shared } from './harness/shared';
import { button, submit } from './keys';
import { enterName, Laptop } from './sso/laptop';
import { clientId, startOidcProvider } from './sso/provider';

// A team's first month, with one command for each person or team, no policy document and no restart.
// It has its own node, because the console.* settings of the shared ones override kmsd sso setup.
test.describe.configure({ mode: 'serial' });
test.use({ ignoreHTTPSErrors: true });

const groups = { gus: ['developers'], hana: ['developers', 'operations'], ivo: ['auditors'] };
const laptops: Record<string, Laptop> = {};
let directory: string;
let node: ClusterNode;
let provider: Awaited<ReturnType<typeof startOidcProvider>>;
let endpoint: string;
let login: string;
let signOnFlags: string;

const laptop = (name: string) => (laptops[name] ??= new Laptop(name, directory, endpoint));
const administer = (command: string, input?: string) => laptop('ada').shell(command, input);
const readSecret = (name: string, secret: string) => laptop(name).shell(`kmsd secret get ${secret}`);
const readWithAws = (name: string, secret: string) =>
  laptop(name).aws(`secretsmanager get-secret-value --secret-id ${secret} --query SecretString`);

/** Returns the first staging secret of each line. */
const secretsIn = (text: string) => [...text.matchAll(/(staging\/[a-z]+).*/g)].map((row) => row[1]).sort();

async function openConsole(page: Page, name: string): Promise<void> {
  await page.context().clearCookies();
  await page.goto(`${endpoint}/console/`);
  await page.getByRole('button', { name: 'Continue with localhost' }).click();
  await enterName(page, name);
}

test.beforeAll(async () => {
  directory = mkdtempSync(path.join(tmpdir(), 'kmsd-people-'));
  node = await ClusterNode.create('kms1', shared().binary, directory, { KMSD_OIDC_NETWORKS: '127.0.0.0/8' });
  endpoint = `https://localhost:${node.port}`;
  const port = await freePort();
  provider = await startOidcProvider(directory, groups, [`${endpoint}/console/`, `http://127.0.0.1:${port}/callback`]);
  const root = JSON.parse(await node.command(['init', '--json'])) as Shared['root'];
  await node.start();
  const trust = `--fingerprint ${(await node.command(['ca', '--fingerprint'])).trim()}`;
  login = `kmsd login ${endpoint} ${trust}`;
  signOnFlags = `${trust} --issuer-ca ${provider.caFile} --port ${port}`;
  await administer(login, `${root.accessKeyId}\n${root.secretAccessKey}\n`);
});

test.afterAll(async () => {
  await node.kill();
  provider.stop();
  rmSync(directory, { recursive: true, force: true });
});

test('the first administrator stops using the root user', async () => {
  await administer(`kmsd user create ada --admin | ${login} --yes`);
  expect(await administer('kmsd whoami')).toContain(':user/kmsd-user/ada');
  await administer('kmsd key create shop');
  for (const name of ['staging/mail', 'staging/auth', 'staging/db', 'staging2/db', 'production/db']) {
    await administer(`kmsd secret put ${name} --key shop`, `value of ${name}`);
  }
});

test('five colleagues in three teams work in new shells and in the console', async ({ page }) => {
  await administer('kmsd team create shop --write-secrets staging/');
  await administer('kmsd team create ops --read-secrets production/');
  await administer('kmsd team create audit --policy KmsdAuditor');
  for (const [name, team] of Object.entries({ bob: 'shop', cleo: 'shop', dan: 'ops', eva: 'ops', fay: 'audit' })) {
    await laptop(name).shell(login, await administer(`kmsd user create ${name} --team ${team}`));
  }
  await laptop('cleo').shell('kmsd secret put staging/db', 'changed by cleo');
  expect(await laptop('bob').shell('kmsd run --env DB=secret:staging/db -- printenv DB')).toBe('changed by cleo\n');
  expect(await readSecret('dan', 'production/db')).toBe('value of production/db');
  expect(await laptop('fay').shell('kmsd secret list')).toContain('production/db');
  for (const [name, secret] of Object.entries({ bob: 'staging2/db', eva: 'staging/db', fay: 'production/db' })) {
    await expect(readSecret(name, secret)).rejects.toThrow('no permission');
  }
  await page.goto(await laptop('bob').shell('kmsd console'));
  await expect(accountMenu(page)).toHaveAccessibleName(/bob/);
});

test('single sign-on serves kmsd and the AWS CLI, through a browser or a device code', async ({ page }) => {
  const settings = `--issuer ${provider.issuer} --client ${clientId} --issuer-ca ${provider.caFile}`;
  await administer(`kmsd sso setup --endpoint ${endpoint} --profile kmsd ${settings}`);
  await administer('kmsd team update shop --group developers');
  await administer('kmsd team update ops --group operations');
  await administer('kmsd team update audit --group auditors');

  await laptop('gus').signOn(page, signOnFlags);
  expect(await readWithAws('gus', 'staging/auth')).toBe('value of staging/auth\n');
  await expect(readSecret('gus', 'production/db')).rejects.toThrow('no permission');
  await laptop('hana').signOn(page, `${signOnFlags} --device --team ops`);
  expect(await readSecret('hana', 'production/db')).toBe('value of production/db');
  await laptop('ivo').signOn(page, signOnFlags);
  await page.goto(await laptop('ivo').shell('kmsd console'));
  await expect(accountMenu(page)).toHaveAccessibleName(/team-audit\/ivo@example.com/);
});

test('the console signs in through the provider, and shows a developer their secrets', async ({ page }) => {
  await openConsole(page, 'gus');
  await expect(accountMenu(page)).toHaveAccessibleName(/team-shop\/gus@example.com/);
  await page.getByRole('link', { name: 'staging/mail' }).click();
  await page.getByRole('button', { name: 'Show value' }).click();
  await expect(page.getByText('value of staging/mail')).toBeVisible();
});

test("a member who uses single sign-on makes their team's key in a shell, and shares it in the console", async ({
  page,
}) => {
  await administer('kmsd team update shop --own shop/');
  await administer('kmsd app create checkout --no-rights --team shop');
  await laptop('gus').shell('kmsd key create shop/orders');
  await expect(laptop('gus').shell('kmsd key create orders')).rejects.toThrow('no permission');
  await openConsole(page, 'gus');
  await expect(page.getByRole('link', { name: 'staging/mail' })).toBeVisible();
  await page.getByRole('link', { name: 'Keys', exact: true }).click();
  await expect(page.getByRole('link', { name: /^(People|Teams|Roles)$/ })).toHaveCount(0);
  await page.getByRole('link', { name: 'shop/orders' }).click();
  await page.getByRole('tab', { name: 'Who can use it' }).click();
  await button(page, 'Share').click();
  await page.getByRole('dialog').getByLabel('Application').fill('checkout');
  await submit(page, 'Share');
  await expect(page.getByText('The share of checkout is saved, and in effect')).toBeVisible();
  expect(await laptop('bob').shell('kmsd key show shop/orders')).toContain('app checkout');
  await page.getByRole('link', { name: 'Applications' }).click();
  await page.getByRole('link', { name: 'checkout' }).click();
  await expect(page.getByRole('main')).toContainText(/Run byteam shop.*kmsd app rotate checkout/s);
});

test('the console lets someone in two teams choose', async ({ page }) => {
  await openConsole(page, 'hana');
  await page.getByRole('radio', { name: 'ops' }).check();
  await page.getByRole('button', { name: 'Sign in with this team' }).click();
  await expect(accountMenu(page)).toHaveAccessibleName(/team-ops\/hana@example.com/);
});

test('parallel programs share one refresh, and its token works for the next', async () => {
  const gus = laptop('gus');
  const before = await gus.shell('kmsd credentials');
  gus.ageSession();
  const sessions = await Promise.all(Array.from({ length: 20 }, () => gus.shell('kmsd credentials')));
  expect(new Set([before, ...sessions]).size).toBe(2);
  expect(provider.counts).toEqual({ refreshes: 1, revocations: 0 });
  gus.ageSession();
  expect(await readWithAws('gus', 'staging/db')).toBe('changed by cleo\n');
  expect(provider.counts).toEqual({ refreshes: 2, revocations: 0 });
});

test('someone who was removed from the group gets no further session', async ({ page }) => {
  groups.hana = ['alumni'];
  laptop('hana').ageSession();
  await expect(readWithAws('hana', 'production/db')).rejects.toThrow(/groups \["alumni"\].*kmsd login .* --device/s);
  await openConsole(page, 'hana');
  await expect(page.getByRole('alert')).toContainText('alumni');
});

test("an auditor finds a person's reads in the console and the CLI, by subject and by email", async () => {
  const remote = `--endpoint ${endpoint} --profile kmsd`; // A node installed on this machine would come first.
  for (const filter of ['--subject id-gus', '--email gus@example.com', '--principal id-gus']) {
    const search = async () => {
      const found = await laptop('ivo').shell(`kmsd audit search ${remote} --operation GetSecretValue ${filter}`);
      expect(found).not.toMatch(/hana@|\/bob/);
      return secretsIn(found);
    };
    await expect.poll(search).toEqual(['staging/auth', 'staging/db', 'staging/mail']);
  }
});

test('one command removes a local user, and lists what to rotate', async () => {
  expect(await administer('kmsd user delete dan --yes')).toContain('production/db');
  await expect(readSecret('dan', 'production/db')).rejects.toThrow('rejected the credentials');
  expect(await readSecret('eva', 'production/db')).toBe('value of production/db');
});

test("one command ends a subject's sessions and sign-ins, and lists what to rotate", async ({ page }) => {
  await openConsole(page, 'gus');
  await expect(page.getByRole('link', { name: 'staging/mail' })).toBeVisible();
  await administer('kmsd secret put staging/auth', 'rotated');
  const report = await administer('kmsd user block id-gus --yes');
  const [current = '', changed = ''] = report.split('have a new version');
  expect(secretsIn(current)).toEqual(['staging/db', 'staging/mail']);
  expect(secretsIn(changed)).toEqual(['staging/auth']);

  await page.reload();
  await expect(page.getByRole('button', { name: 'Continue with localhost' })).toBeVisible();
  await expect(readWithAws('gus', 'staging/auth')).rejects.toThrow(/security token/);
  laptop('gus').ageSession();
  await expect(readSecret('gus', 'staging/auth')).rejects.toThrow('refused the sign-in');
  await openConsole(page, 'gus');
  await expect(page.getByRole('alert')).toContainText('blocked');

  await administer('kmsd user unblock id-gus');
  await laptop('gus').signOn(page, signOnFlags);
  expect(await readSecret('gus', 'staging/auth')).toBe('rotated');
});

test('logout revokes the refresh token', async () => {
  const before = provider.counts.revocations;
  await laptop('ivo').shell('kmsd logout');
  expect(provider.counts.revocations).toBe(before + 1);
  await expect(laptop('ivo').shell('kmsd secret list')).rejects.toThrow(`kmsd login ${endpoint} --sso`);
});
