import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test, type Browser, type Page } from '@playwright/test';
import { accountMenu, enterKeys, markup, review, visit } from './harness';
import { watch } from './harness/guard';
import { ClusterNode } from './harness/node';
import { shared, type Shared } from './harness/shared';
import { button, rows, submit } from './keys';
import { enterName } from './sso/laptop';
import { startOidcProvider } from './sso/provider';
import { shownValue } from './values';

// Each test has its own node, whose provider issues the claims and offers the scopes of one row of the table.
test.use({ ignoreHTTPSErrors: true });

interface Row extends Record<'name' | 'client' | 'cliClient' | 'address' | 'groupsClaim' | 'group', string> {
  subjects: Record<string, string>;
  claims: Record<string, unknown>;
  scopes: string[];
}

const table = JSON.parse(readFileSync('../test/kit/fakeissuer/providers.json', 'utf8')) as Row[];
const cleanups: (() => unknown)[] = [];

test.afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function setUp(browser: Browser, row: Row) {
  const directory = mkdtempSync(path.join(tmpdir(), 'kmsd-providers-'));
  cleanups.push(() => rmSync(directory, { recursive: true, force: true }));
  const node = await ClusterNode.create('kms1', shared().binary, directory, { KMSD_OIDC_NETWORKS: '127.0.0.0/8' });
  cleanups.push(() => node.kill());
  const endpoint = `https://localhost:${node.port}`;
  const url = `${endpoint}/console/`;
  const claims = { ...row.claims, sub: row.subjects[row.client] };
  const { issuer, caFile, stop } = await startOidcProvider(directory, {}, [], {
    clients: [{ client_id: row.client, token_endpoint_auth_method: 'none', redirect_uris: [url] }],
    scopes: row.scopes,
    claims: { openid: [...Object.keys(claims), 'amr', 'acr'] },
    findAccount: (_: unknown, accountId: string) => ({ accountId, claims: () => claims }),
    // The provider ignores an account's claim `sub`.
    subjectTypes: ['pairwise'],
    pairwiseIdentifier: () => claims.sub,
  });
  cleanups.push(stop);

  const root = JSON.parse(await node.command(['init', '--json'])) as Shared['root'] & { apiCaFile: string };
  await node.start();
  const kmsd = (...args: string[]) =>
    node.command([...args, `--endpoint=${endpoint}`], {
      AWS_ACCESS_KEY_ID: root.accessKeyId,
      AWS_SECRET_ACCESS_KEY: root.secretAccessKey,
      AWS_CA_BUNDLE: root.apiCaFile,
    });
  const settings = [`--client=${row.client}`, `--cli-client=${row.cliClient}`, `--groups-claim=${row.groupsClaim}`];
  await kmsd('sso', 'setup', `--issuer=${issuer}`, `--issuer-ca=${caFile}`, ...settings);
  await kmsd('team', 'create', 'shop', '--write-secrets=staging/', `--group=${row.group}`);
  const value = path.join(directory, 'value');
  writeFileSync(value, 'initial');
  for (const name of ['read', 'stored', 'unused']) await kmsd('secret', 'put', `staging/${name}`, `--file=${value}`);

  /** Opens the console in a new browser profile, because tabs share their sign-in. */
  const open = async (route: string) => {
    const context = await browser.newContext();
    cleanups.push(() => context.close());
    const problems = await watch(context, [endpoint, issuer]);
    cleanups.push(() => expect.soft(problems).toEqual([]));
    const page = await context.newPage();
    await page.goto(`${url}#${route}`);
    return page;
  };
  const openBlockDialog = async (name: string) => {
    const admin = await open('/users');
    await enterKeys(admin, root);
    await button(admin, 'Block a person').click();
    await admin.getByLabel('Email address or subject').fill(name);
    return admin;
  };
  return { open, root, claims, kmsd, openBlockDialog };
}

async function signInAtProvider(page: Page, name = 'carol'): Promise<void> {
  await page.context().clearCookies();
  await page.getByRole('button', { name: 'Continue with localhost' }).click();
  await enterName(page, name);
}

async function signInAndRead(page: Page): Promise<void> {
  await signInAtProvider(page);
  await button(page, 'Show value').click();
  await expect(shownValue(page)).toBeVisible();
}

for (const row of table) {
  test(`a person with the claims of ${row.name} signs in, and is blocked by their address`, async ({ browser }) => {
    const { open, openBlockDialog } = await setUp(browser, row);
    const page = await open('/secrets/staging%2Fread');
    await signInAndRead(page);
    await visit(page, '/secrets/staging%2Fstored');
    await button(page, 'Store a new value').click();
    await page.getByRole('dialog').getByLabel('New value').fill('known to carol');
    await submit(page, 'Store value');

    const admin = await openBlockDialog(row.address);
    await button(admin, 'Find sign-ins').click();
    const match = admin.getByRole('checkbox', { name: row.address });
    await expect(match).toHaveAccessibleName(new RegExp(`^Subject ${row.subjects[row.client] ?? ''}`));
    await expect(match).toBeChecked({ checked: row.claims.email_verified === true });
    await match.check();
    await submit(admin, 'Block');
    await expect(rows(admin, 'values')).toHaveText([/staging\/read.*Read/, /staging\/stored.*Stored/]);
    await expect(admin.locator('[data-loading]')).toHaveCount(0);
    await expect(admin.getByText('still have access')).toBeHidden();
    const warning = admin.getByText(`Access may continue through the client ${row.cliClient}`);
    await expect(warning).toBeVisible({ visible: row.cliClient !== row.client });

    await visit(page, '/secrets/staging%2Funused');
    await expect(accountMenu(page)).toBeHidden();
    await signInAtProvider(page);
    await expect(page.getByRole('alert')).toContainText('blocked');
  });
}

const verifying: Row = {
  name: 'a provider that verifies addresses',
  client: 'kmsd',
  cliClient: 'kmsd-terminal',
  subjects: {},
  address: 'carol@example.com',
  claims: { email: 'carol@example.com', email_verified: true, groups: ['developers'] },
  groupsClaim: 'groups',
  group: 'developers',
  scopes: ['openid'],
};

test('an address means its verified subjects, and the other matches are ended one by one', async ({ browser }) => {
  const { open, claims, kmsd, openBlockDialog } = await setUp(browser, verifying);
  await kmsd('user', 'create', 'carol', '--team=shop');
  for (const [secret, sub] of Object.entries({ read: 'first', stored: '-second', unused: markup })) {
    Object.assign(claims, { sub, email_verified: sub !== markup });
    await signInAndRead(await open(`/secrets/staging%2F${secret}`));
  }
  const admin = await openBlockDialog(verifying.address);
  await button(admin, 'Find sign-ins').click();
  await expect(admin.getByRole('checkbox', { name: `${markup}, with the unverified name` })).not.toBeChecked();
  await expect(admin.getByRole('checkbox', { checked: true })).toHaveCount(2);
  await review(admin, 'person-block');
  const preview = await admin.getByRole('link', { name: 'See first' }).getAttribute('href');

  await admin.route('**/v1/blocked-subjects', (route) => route.fulfill({ status: 409 }), { times: 1 });
  await button(admin, 'Block').click();
  await expect(admin.getByRole('dialog').getByRole('alert')).toContainText(
    /only in part.*Blocking (first|-second) succeeded\./,
  );
  await submit(admin, 'Block');
  expect(new URL(admin.url()).hash).toBe(preview);
  const remaining = admin.getByRole('alert').getByRole('listitem');
  await expect(remaining).toContainText(['Local user carol', markup]);
  await admin.reload();
  await expect(rows(admin, 'values')).toHaveText([/staging\/read/, /staging\/stored/]);
  await expect(admin.getByRole('main')).toContainText(/kmsd user report --exact [^']* -- -second/);
  await review(admin, 'person-remaining');

  await button(admin, 'Remove carol').click();
  await submit(admin, 'Remove person');
  await expect(remaining).toHaveCount(1);
  await button(admin, `Block ${markup}`).click();
  await submit(admin, 'Block');
  await expect(rows(admin, 'values')).toHaveCount(3);
  await expect(admin.locator('[data-loading]')).toHaveCount(0);
  await expect(remaining).toHaveCount(0);

  await visit(admin, `/audit?event=GetSecretValue&email=${verifying.address}`);
  await expect(rows(admin, 'Audit events')).toHaveCount(2);
  await admin.getByRole('link', { name: 'View calls' }).click();
  await expect(rows(admin, 'Audit events')).toHaveText([/staging\/unused/]);
});

test('a subject that has never signed in is blocked while no search answers', async ({ browser }) => {
  const { open, openBlockDialog } = await setUp(browser, { ...verifying, subjects: { kmsd: 'new@example.com' } });
  const admin = await openBlockDialog('new@example.com');
  await admin.route('**/v1/people/*', () => undefined);
  await admin.getByLabel('This is a subject').check();
  await submit(admin, 'Block');
  await expect(admin.getByRole('main')).toContainText('kmsd user report new@example.com --exact');
  const page = await open('/');
  await signInAtProvider(page);
  await expect(page.getByRole('alert')).toContainText('blocked');
});

test('a team that requires a second factor shows that, and refuses a sign-in without one', async ({ browser }) => {
  const { open, root, kmsd } = await setUp(browser, { ...verifying, subjects: { kmsd: 'carol' } });
  await kmsd('team', 'update', 'shop', '--require-claim=amr=mfa');
  const page = await open('/');
  await signInAtProvider(page);
  await expect(page.getByRole('alert')).toContainText(/\(amr\): none.*\(acr\): none/);
  await signInAtProvider(page, 'careless');
  await expect(page.getByRole('alert')).toContainText(JSON.stringify(['pwd', markup]).slice(0, -2) + '\\u{202e}"]');
  await expect(page.getByRole('alert')).toContainText(/\(acr\): "1{199}…/);
  await review(page, 'signin-without-factor');
  await signInAtProvider(page, 'careful');
  await expect(accountMenu(page)).toBeVisible();

  const admin = await open('/teams');
  await enterKeys(admin, root);
  await expect(rows(admin, 'Teams')).toHaveText([/developers at localhost:\d+amr=mfa/]);
  await review(admin, 'teams-required-claim');
  await kmsd('team', 'update', 'shop', '--remove-group=developers');
  await admin.getByRole('link', { name: 'shop' }).click();
  await expect(admin.getByText('amr=mfa (not for people with an access key, or for')).toBeVisible();
  await review(admin, 'team-required-claim');
  await visit(admin, '/users/-/create?team=shop');
  await admin.getByLabel('Name', { exact: true }).fill('bob');
  await button(admin, 'Review').click();
  await expect(admin.getByText('The team shop requires amr=mfa')).toBeVisible();
});
