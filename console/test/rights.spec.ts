import { readFileSync } from 'node:fs';
import type { Page } from '@playwright/test';
import { expect, review, signIn, test, visit, type User } from './harness';
import type { Cluster } from './harness/cluster';
import { button, rows } from './keys';

const routes = '**/v1/rights/*';

/** This is how a node of commit f8cddcc2 answers a POST to a route that it lacks. */
const unknownRoute = {
  status: 400,
  contentType: 'application/x-amz-json-1.1',
  body: '{"__type":"UnknownOperationException"}',
};

/** A balancer's refusal, which the client does not retry. Its status must not pass for a missing route. */
const passingFailure = { status: 404, contentType: 'text/html', body: 'No backend' };

const main = (page: Page) => page.getByRole('main');
const policyText = (page: Page) => page.getByRole('group', { name: /^Policy / });

async function createJobAndTeam(cluster: Cluster, admin: User) {
  await cluster.kmsd(admin, 'app', 'create', 'deploy', '--read-secrets=shop/', '--github=shop/api', '--branch=main');
  await cluster.kmsd(admin, 'team', 'create', 'shop', '--read-secrets=shop/', '--require-claim=amr=mfa');
}

test('a policy with sorted members is recognized, and an edited one is not', async ({ page, account: { admin } }) => {
  const stored = readFileSync('../wire/apis/rights/testdata/editions/writer-3.json', 'utf8');
  const sorted = JSON.stringify(JSON.parse(stored), (_, value: unknown) =>
    value instanceof Object && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => a.localeCompare(b)))
      : value,
  );
  expect(sorted).toMatch(/^\{"Statement":\[\{"Action"/);
  for (const [UserName, text] of Object.entries({ sorted, edited: sorted.replace('Allow', 'Deny') })) {
    const created = await admin.client.query('iam', 'CreatePolicy', { PolicyName: UserName, PolicyDocument: text });
    await admin.client.query('iam', 'CreateUser', { UserName });
    await admin.client.query('iam', 'AttachUserPolicy', { UserName, PolicyArn: created.child('Policy').text('Arn') });
  }
  await signIn(page, admin, '/users/sorted');
  await expect(main(page)).toContainText('May read and write these secrets');
  await visit(page, '/users/edited');
  await expect(policyText(page)).toContainText('Deny');
  await expect(main(page)).not.toContainText('May read');
});

test('a list recognizes its trust policies in one call', async ({ page, cluster, account: { admin } }) => {
  await createJobAndTeam(cluster, admin);
  await cluster.kmsd(admin, 'app', 'create', 'edited', '--no-rights', '--github=shop/web', '--branch=main');
  const Statement = { Effect: 'Allow', Principal: { AWS: admin.arn }, Action: 'sts:AssumeRole' };
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await admin.client.query('iam', 'UpdateAssumeRolePolicy', { RoleName: 'edited', PolicyDocument });
  let calls = 0;
  await page.route(routes, (route) => {
    calls++;
    return route.continue();
  });
  await signIn(page, admin, '/applications');
  await expect(rows(page, 'applications')).toHaveText([/deploy.*A token for repo:shop\/api/, /Edited trust policy/]);
  expect(calls).toBe(1);
  await visit(page, '/teams');
  await expect(rows(page, 'teams')).toHaveText([/amr=mfa/]);
});

test('beside an old node, policies are shown plain, and none is created', async ({
  page,
  cluster,
  account: { admin },
}) => {
  await createJobAndTeam(cluster, admin);
  const everything = async () => (await admin.client.query('iam', 'GetAccountAuthorizationDetails', {})).text();
  const before = await everything();
  await page.route(routes, (route) => route.fulfill(unknownRoute));
  await signIn(page, admin, '/applications');
  await expect(rows(page, 'applications')).toHaveText([/deployUnknown/]);
  await visit(page, '/teams/team-shop');
  await expect(policyText(page)).toContainText('secretsmanager:GetSecretValue');
  await expect(page.getByRole('group', { name: 'Trust policy' })).toContainText('amr');
  await expect(page.getByRole('alert')).toHaveCount(0);

  for (const route of ['/applications/create', '/teams/-/create']) {
    await signIn(page, admin, route);
    await page.getByLabel('Name', { exact: true }).fill('checkout');
    await page.getByLabel('Keys to create').fill('pay/');
    await button(page, 'Review').click();
    await expect(page.getByRole('alert')).toContainText(/Nothing was created.*earlier release of kmsd/);
  }
  await review(page, 'team-beside-old-node');

  await signIn(page, admin, '/users/-/create?team=shop');
  await page.getByLabel('Name', { exact: true }).fill('bob');
  await button(page, 'Review').click();
  await expect(page.getByText('requires a second factor could not be checked')).toBeVisible();
  expect(await everything()).toBe(before);
});

test('a passing failure is shown as one', async ({ page, cluster, account: { admin } }) => {
  await createJobAndTeam(cluster, admin);
  await page.route(routes, (route) => route.fulfill(passingFailure));
  await signIn(page, admin, '/applications/create');
  await page.getByLabel('Name', { exact: true }).fill('checkout');
  await page.getByLabel('Keys to create').fill('pay/');
  await button(page, 'Review').click();
  await expect(page.getByRole('alert')).toContainText(/Nothing was created.*404/);

  await signIn(page, admin, '/teams');
  await expect(rows(page, 'teams')).toHaveText([/Could not be loaded/]);
  await page.getByRole('link', { name: 'shop' }).click();
  await expect(page.getByRole('alert')).toContainText('Could not load the rights in this policy');
  await expect(policyText(page)).toBeVisible();
  await page.unroute(routes);
  await button(page, 'Retry').click();
  await expect(main(page)).toContainText('May read these secrets');
});
