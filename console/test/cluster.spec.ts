import type { Page } from '@playwright/test';
import type { GetTrafficResponse, ListMembersResponse } from '../src/api/admin.gen';
import { expect, review, signIn, test, visit } from './harness';

function member(page: Page, name: string) {
  return page.getByRole('table', { name: 'Members' }).getByRole('row', { name });
}

/** Refreshes the page until an assertion holds. */
async function eventually(page: Page, holds: () => Promise<void>): Promise<void> {
  await expect(async () => {
    await page.getByRole('button', { name: 'Refresh' }).click();
    await holds();
  }).toPass({ timeout: 120_000 });
}

test('the cluster page survives the death of the leader that serves it', async ({ page, cluster, operator }) => {
  const first = await cluster.healthy();
  await operator.client.kms('CreateKey', {});
  await signIn(page, operator, '/cluster');
  await expect(member(page, first)).toContainText(/Healthy\s*Leader.*free.*API: in/);
  await expect(page.getByText('Tolerates 1 failure')).toBeVisible();
  await expect(page.getByText(/key materials? in no backup/)).toBeVisible();
  const warnings = page.getByRole('list', { name: 'Warnings' }).getByRole('listitem');
  await expect(warnings.filter({ hasText: 'backup' }).first().getByRole('group')).toContainText('kmsd backup');
  await expect(warnings.filter({ hasNot: page.getByRole('group') })).toHaveCount(0);
  await review(page, 'cluster');

  const killed = await cluster.killLeader();
  await visit(page, '/users'); // This page's code and data are loaded during the election.
  await expect(page.getByRole('link', { name: operator.name })).toBeVisible();
  await visit(page, '/cluster');
  await eventually(page, () => expect(member(page, killed)).toContainText('Unhealthy', { timeout: 3000 }));
  await eventually(page, () => expect(page.getByText('2 of 3', { exact: true })).toBeVisible({ timeout: 3000 }));
  await expect(member(page, 'Leader')).not.toContainText(killed);
  await review(page, 'cluster-degraded');

  await cluster.restartKilled();
  await eventually(page, () => expect(member(page, killed)).toContainText('Healthy', { timeout: 3000 }));
});

test('the members have their sites, and the page names one that holds the quorum', async ({
  page,
  cluster,
  operator,
}) => {
  await cluster.healthy();
  await page.route('**/v1/members', async (route) => {
    const list = (await (await route.fetch()).json()) as ListMembersResponse;
    const members = list.members?.map((m) => ({ ...m, site: m.name === 'kms3' ? 'west' : 'east' }));
    await route.fulfill({ json: { ...list, members, criticalSites: ['east'] } });
  });
  await signIn(page, operator, '/cluster');
  await expect(member(page, 'kms3')).toContainText('Site west');
  await expect(page.getByText('Losing site east would end the quorum.')).toBeVisible();
  await page.unrouteAll({ behavior: 'wait' });
});

test('the charts show each node, in requests per second and milliseconds', async ({ page, cluster, operator }) => {
  await cluster.healthy();
  // The nodes are too young to have an hour of traffic, so this adds minutes to what they report.
  await page.route('**/v1/traffic', async (route) => {
    const { nodes } = (await (await route.fetch()).json()) as GetTrafficResponse;
    const now = Math.floor(Date.now() / 60_000);
    const minutes = (node: number) =>
      Array.from({ length: 60 }, (_, index) => ({
        start: new Date((now - 60 + index) * 60_000).toISOString(),
        requests: 6000 * (node + 1),
        errors: 0,
        p99Milliseconds: 2.5 + node,
      }));
    const sorted = (nodes ?? []).toSorted((a, b) => (a.name ?? '').localeCompare(b.name ?? ''));
    await route.fulfill({ json: { nodes: sorted.map((node, index) => ({ ...node, minutes: minutes(index) })) } });
  });
  await signIn(page, operator, '/cluster');
  await page.getByRole('application', { name: 'Request rate of each node' }).hover();
  await expect(page.getByRole('main')).toContainText(/kms1\s*100/);
  await page.getByRole('application', { name: 'Latency of each node' }).hover();
  await expect(page.getByRole('main')).toContainText(/kms1\s*2\.5/);
  await review(page, 'cluster-traffic');
  await page.unrouteAll({ behavior: 'wait' });
});

test("an operator who may read only the status sees one node, and other accounts' users nothing", async ({
  page,
  cluster,
  account,
}) => {
  await signIn(
    page,
    await cluster.createUser(await cluster.root(), `on-call-${account.id}`, ['kmsd:GetStatus']),
    '/cluster',
  );
  await expect(page.getByRole('table', { name: 'Members' }).getByRole('rowheader')).toHaveText(['kms1']);
  await expect(page.getByRole('heading', { name: 'Latency' })).toBeHidden();
  await expect(page.getByRole('alert')).toHaveCount(0);

  await signIn(page, account.admin, '/cluster');
  await expect(page.getByRole('alert')).toContainText('You do not have permission');
});

test('a count that the node does not report is unknown, and not zero', async ({ page, operator }) => {
  await page.route('**/v1/status', async (route) => {
    const status = (await (await route.fetch()).json()) as object;
    await route.fulfill({ json: { ...status, unbacked: undefined } });
  });
  await signIn(page, operator, '/cluster');
  await expect(page.getByText('The node does not report it')).toBeVisible();
  await expect(page.getByText('No key is at risk')).toBeHidden();
  await review(page, 'cluster-unknown');
  await page.unrouteAll({ behavior: 'wait' });
});

test('a node that says nothing about backups, as in kmsd dev, causes no warning', async ({ page, operator }) => {
  await page.route('**/v1/status', async (route) => {
    const status = (await (await route.fetch()).json()) as object;
    await route.fulfill({
      json: { ...status, backupRecipients: undefined, lastBackup: undefined, unbacked: undefined },
    });
  });
  await signIn(page, operator, '/cluster');
  await expect(page.getByText('Healthy voters')).toBeVisible();
  await expect(page.getByText(/^(Last backup|Keys in no backup)$/)).toHaveCount(0);
  await page.unrouteAll({ behavior: 'wait' });
});
