import type { Page } from '@playwright/test';
import { hasCode } from '../src/api/errors';
import { accountMenu, expect, policy, review, signIn, test, visit } from './harness';
import { clientId } from './harness/provider';
import { operatorAccount, shared } from './harness/shared';
import { button, createRole, rows, submit } from './keys';
import { shownValue } from './values';

test.use({ ignoreHTTPSErrors: true }); // The provider's certificate is self-signed.

// Only the second of the two offered roles exists.
test.beforeEach(async ({ cluster }) => {
  const root = await cluster.root();
  const { issuer } = shared();
  const name = new URL(issuer).host;
  const trust = policy({
    Effect: 'Allow',
    Principal: { Federated: `arn:aws:iam::${operatorAccount}:oidc-provider/${name}` },
    Action: 'sts:AssumeRoleWithWebIdentity',
    Condition: { StringEquals: { [`${name}:aud`]: clientId, [`${name}:sub`]: 'on-call' } },
  });
  const role = { RoleName: 'key-administrator' };
  try {
    const registration = { Url: issuer, 'ClientIDList.member.1': clientId, 'ThumbprintList.member.1': '0'.repeat(40) };
    await root.query('iam', 'CreateOpenIDConnectProvider', registration);
    await root.query('iam', 'CreateRole', { ...role, AssumeRolePolicyDocument: trust });
    await root.query('iam', 'PutRolePolicy', {
      ...role,
      PolicyName: 'read',
      PolicyDocument: policy(['iam:ListRoles']),
    });
  } catch (error) {
    if (!hasCode(error, 'EntityAlreadyExists')) throw error;
  }
});

async function signInAtProvider(page: Page, username: string, route = '/roles'): Promise<void> {
  if (page.url() !== 'about:blank') await page.evaluate(() => sessionStorage.clear());
  await page.goto('about:blank');
  await page.goto(`/console/#${route}`);
  await page.getByRole('button', { name: 'Continue with localhost' }).click();
  await page.locator('#username').fill(username);
  await page.locator('#password').fill('secret');
  await page.getByRole('button', { name: 'Login' }).click();
}

async function chooseTeam(page: Page, name: string): Promise<void> {
  await page.getByRole('radio', { name, exact: true }).check();
  await page.getByRole('button', { name: 'Sign in with this team' }).click();
}

test('the OpenID provider signs in, and the page that was asked for opens', async ({ page, balancer }) => {
  await signInAtProvider(page, 'on-call');
  await chooseTeam(page, 'key-administrator');
  await expect(accountMenu(page)).toHaveAccessibleName('Signed in as key-administrator/on-call');
  await expect(page.getByRole('rowheader', { name: 'key-administrator' })).toBeVisible();
  expect(page.url()).toBe(`${balancer.url}/console/#/roles`);
});

test("a subject that the role's trust policy does not name is refused", async ({ page }) => {
  await signInAtProvider(page, 'visitor');
  await chooseTeam(page, 'key-administrator');
  await expect(page.getByRole('alert')).toContainText('Subject: visitorGroups: none');
  await expect(page.getByRole('alert')).toContainText('sts:AssumeRoleWithWebIdentity');
  await expect(accountMenu(page)).toBeHidden();
});

test("a group's member chooses a team, is named in the audit log, and is blocked", async ({
  page,
  cluster,
  operator,
}) => {
  // Stored settings offer no roles.
  await page.route('/console/config.json', async (route) => {
    const config = (await (await route.fetch()).json()) as { oidc: object };
    await route.fulfill({ json: { ...config, oidc: { ...config.oidc, roles: [] } } });
  });
  await operator.client.json('secretsmanager', 'CreateSecret', { Name: 'staging/db', SecretString: 'x' });
  await cluster.kmsd(operator, 'team', 'create', 'billing', '--read-secrets=billing/', '--group=finance');
  await signInAtProvider(page, 'carol+developers+guests');
  await expect(page.getByRole('alert')).toContainText(/in no team.*Subject: carol\+.*Groups: developers, guests/);
  await review(page, 'sign-in-refused');

  await signIn(page, operator, '/teams/-/create');
  await page.getByLabel('Name', { exact: true }).fill('shop');
  await page.getByRole('combobox', { name: 'Secrets to read' }).fill('staging/');
  await page.getByLabel('Groups at the identity provider').fill('developers');
  for (const name of ['Review', 'Create team']) await button(page, name).click();
  await page.getByRole('link', { name: 'Done' }).click();
  await expect(rows(page, 'teams')).toHaveText([/billing.*finance at localhost/, /shop.*developers at localhost/]);
  await cluster.kmsd(operator, 'team', 'create', 'shop', '--read-secrets=staging/', '--group=developers');

  const carol = 'carol+developers+finance';
  await signInAtProvider(page, carol, '/');
  await expect(page.getByRole('radio')).toHaveCount(2);
  await review(page, 'sign-in-teams');
  await chooseTeam(page, 'shop');
  await page.getByRole('link', { name: 'staging/db' }).click();
  await button(page, 'Show value').click();
  await expect(shownValue(page)).toHaveText('x');

  // Someone else names a session after her.
  const namesake = await createRole(cluster, { id: operatorAccount, admin: operator }, 'support', 'carol@example.com');
  await expect(namesake.client.json('secretsmanager', 'GetSecretValue', { SecretId: 'staging/db' })).rejects.toThrow();
  await signIn(page, operator, '/audit?event=GetSecretValue&secret=staging/db');
  const events = rows(page, 'Audit events');
  await expect(events.locator('> :nth-child(4)')).toContainText([operator.name, 'carol@example.comEmail at localhost']);
  await expect(events.first()).not.toContainText('carol');
  await review(page, 'audit-people');
  await button(page, 'More filters').click();
  await page.getByLabel('Verified email').fill('carol@example.com');
  await button(page, 'Search').click();
  await expect(events).toHaveText([/team-shop/]);
  await button(page, 'GetSecretValue').click();
  await expect(page.getByRole('dialog')).toContainText(`Verified subject${carol}`);
  await visit(page, `/all-accounts/audit?operation=GetSecretValue&subject=${encodeURIComponent(carol)}`);
  await expect(events).toHaveText([new RegExp(`Email at.*${operatorAccount}`)]);
  await review(page, 'audit-all-people');

  await visit(page, '/users');
  await button(page, 'Block a person').click();
  const name = page.getByLabel('Email address or subject');
  await name.fill('karol@example.com');
  await name.press('Enter');
  await expect(page.getByRole('dialog')).toContainText('No sign-in with this address');
  await expect(button(page, 'Block')).toBeDisabled();
  await name.fill('carol@example.com');
  await name.press('Enter');
  await submit(page, 'Block');
  await expect(rows(page, 'values')).toHaveText([/staging\/db/]);
  await expect(page.getByText('show no credential or right')).toBeVisible();
  await expect(page.getByRole('main')).not.toContainText('before cluster version 13');
  await signInAtProvider(page, carol);
  await expect(page.getByRole('alert')).toContainText('blocked');

  await signIn(page, operator, '/users');
  await button(page, `Unblock ${carol}`).click();
  await submit(page, 'Unblock');
  await button(page, 'Block a person').click();
  await name.fill(carol.toUpperCase());
  await expect(page.getByRole('dialog')).toContainText(`A block covers only the account ${operatorAccount}`);
  await submit(page, 'Block');
  await expect(page.getByRole('alert').filter({ hasText: 'still have access' })).toContainText(carol);
  await visit(page, '/users');
  await button(page, 'Block a person').click();
  await name.fill('misspelled');
  await submit(page, 'Block');
  await expect(page.getByText('has no call by this subject').first()).toBeVisible();
  await cluster.kmsd(operator, 'team', 'delete', 'billing', '--yes');
  await signInAtProvider(page, carol, '/');
  await expect(accountMenu(page)).toHaveAccessibleName(/team-shop/);
});

const alterations = {
  state: 'does not belong to a sign-in that was started in this tab',
  nonce: 'was issued for another sign-in',
  code_challenge: 'The identity provider refused the request',
};

for (const [parameter, message] of Object.entries(alterations)) {
  test(`a response for another ${parameter} is refused`, async ({ page }) => {
    const alter = (url: URL) => {
      url.searchParams.set(parameter, 'A'.repeat(43));
      return { status: 302, headers: { location: url.href } };
    };
    await page.route(
      (url) => url.searchParams.has('code_challenge'),
      (route) => route.fulfill(alter(new URL(route.request().url()))),
      { times: 1 },
    );
    await signInAtProvider(page, 'on-call');
    await expect(page.getByRole('alert')).toContainText(message);
    await expect(accountMenu(page)).toBeHidden();
  });
}
