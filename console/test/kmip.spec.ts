import { CreateKMIPObject } from '../src/api/admin.gen';
import type { Client } from '../src/api/client';
import { clientStatus } from '../src/kmip/clients';
import { readObjects, type Filters } from '../src/kmip/objects';
import { expect, markup, review, signIn, test, visit } from './harness';
import { button, choose, createKey, rows } from './keys';
import { createClient } from './kmip';

test('clients at risk are marked, and the command shown revokes one', async ({ page, account, cluster }) => {
  const { admin } = account;
  await signIn(page, admin, '/kmip/clients');
  await expect(page.getByText('This account has no KMIP clients')).toBeVisible();
  await expect(page.getByRole('navigation', { name: 'Pages' })).toContainText(/Access.*KMIP.*Account/);
  const key = await createKey(admin, 'databases');
  await createClient(cluster, admin, 'gateway', '--product=ceph-rgw');
  await createClient(cluster, admin, 'orders-db', '--product=pg_tde', '--days=10');
  await button(page, 'Refresh').click();
  await expect(rows(page, 'clients')).toHaveText([
    /^orders-db.*Expires soon.*in 10 days/,
    /^gateway.*Valid.*kmip-gateway/,
  ]);
  await expect(page.getByText('1 client needs attention')).toBeVisible();
  await review(page, 'kmip-clients');

  await rows(page, 'clients').getByRole('link', { name: 'orders-db' }).first().click();
  await expect(page.getByText('A certificate expires within 30 days')).toBeVisible();
  await expect(page.getByRole('link', { name: key.KeyId })).toBeVisible();
  await expect(page.getByRole('group', { name: 'Renew the certificate' })).toContainText('client renew orders-db');
  await review(page, 'kmip-client');
  const revoke = await page.getByRole('group', { name: 'Revoke the client' }).locator('pre').innerText();
  await cluster.kmsd(admin, ...revoke.split(' ').slice(1), '--yes');
  await button(page, 'Refresh').click();
  await expect(page.getByText('No such client')).toBeVisible();

  await signIn(page, await account.createUser('auditor', ['kmsd:ListKMIPClients']), '/kmip/clients');
  await expect(rows(page, 'clients')).toHaveCount(1);
  await visit(page, '/kmip/objects');
  await expect(page.getByRole('alert')).toContainText('You do not have permission to see the KMIP objects');
});

test('objects are paged, filtered and linked with their events', async ({ page, account, cluster }) => {
  const { admin } = account;
  const create = (client: string, name: string) => admin.client.admin(CreateKMIPObject, { client, name });
  await createKey(admin, 'databases');
  await createClient(cluster, admin, 'gateway');
  await createClient(cluster, admin, 'nas');
  await Promise.all(Array.from({ length: 25 }, (_, index) => create('gateway', `bucket-${index}`)));
  await create('nas', markup);
  await signIn(page, admin, '/kmip/objects');
  const objects = rows(page, 'KMIP objects');
  await expect(objects).toHaveCount(25);
  await button(page, 'Next page').click();
  await expect(objects).toHaveText([/onerror.*Symmetric keyAES, 256 bits.*Active.*nas/]);
  await review(page, 'kmip-objects');

  await page.getByLabel('Name', { exact: true }).fill('bucket-7');
  await expect(objects).toHaveText([/^bucket-7/]);
  await page.getByLabel('Group', { exact: true }).fill('nas');
  await expect(page.getByText('No matches')).toBeVisible();
  await page.getByLabel('Name', { exact: true }).fill(markup);
  await button(page, markup).click();
  const dialog = page.getByRole('dialog');
  await expect(dialog).toContainText(markup);
  await review(page, 'kmip-object');

  await dialog.getByRole('link', { name: 'Audit events' }).click();
  const link = page.getByRole('link', { name: /^object\/nas\// }).first();
  await expect(async () => {
    await button(page, 'Search').click(); // Nodes copy the records asynchronously.
    await expect(link).toBeVisible({ timeout: 15_000 });
  }).toPass();
  await link.click();
  await expect(objects).toHaveText([/onerror/]);
  await choose(page, /^State/, 'Compromised');
  await expect(page.getByText('No matches')).toBeVisible();
});

test('objects show their states, and filters ignore surrounding spaces', async ({ page, account }) => {
  // Only a KMIP client can change a state, and these nodes have no KMIP listener.
  const created = new Date().toISOString();
  const key = `arn:aws:kms:us-east-1:${account.id}:key/${crypto.randomUUID()}`;
  const objects = ['PreActive', 'Active', 'Deactivated', 'Compromised', undefined].map((state, index) => {
    const id = `${index}-id`;
    const type = state ? 'SymmetricKey' : 'OpaqueObject';
    const arn = `arn:aws:kmip:us-east-1:${account.id}:object/nas/${id}`;
    return {
      id,
      arn,
      type,
      state,
      names: [`disk ${index}`],
      group: 'nas',
      region: 'us-east-1',
      key,
      created,
      changed: created,
    };
  });
  await page.route('**/v1/kmip/objects*', (route) => route.fulfill({ json: { objects } }));
  await signIn(page, account.admin, '/kmip/objects');
  const listed = rows(page, 'KMIP objects');
  await expect(listed).toHaveText([/Pre-active/, /Active/, /Deactivated/, /Compromised/, /Opaque object–/]);
  await choose(page, /^State/, 'Deactivated');
  await expect(listed).toHaveText([/^disk 2/]);
  await choose(page, /^State/, 'Any');
  for (const [label, text] of Object.entries({ Group: 'nas ', Name: 'disk 3 ', 'Unique identifier': ' 3 ' }))
    await page.getByLabel(label, { exact: true }).fill(text);
  await expect(page).toHaveURL(/id=/);
  await expect(listed).toHaveText([/^disk 3/]);
  await expect(page.getByLabel('Name', { exact: true })).toHaveValue('disk 3 ');
  await button(page, 'disk 3').click();
  await expect(page.getByRole('dialog')).toContainText('StateCompromised');
});

test('paging through 100,000 objects loses none, and bounds the calls for a page', async () => {
  const total = 100_000;
  let calls = 0;
  const admin = (_operation: unknown, { marker = '0' }: { marker?: string }) => {
    calls++;
    const ids = Array.from({ length: 500 }, (_, index) => Number(marker) + index);
    const objects = ids.map((id) => ({ id: String(id), names: [], state: id % 7 === 0 ? 'Active' : 'PreActive' }));
    const next = Number(marker) + 500;
    return Promise.resolve({ objects, nextMarker: next < total ? String(next) : undefined });
  };
  const readAll = async (filters: Filters) => {
    const ids: number[] = [];
    let marker: string | undefined;
    do {
      calls = 0;
      const { items, nextMarker } = await readObjects({ admin } as unknown as Client, filters, marker);
      if (calls > 20 || items.length > 25) throw new Error(`${calls} calls for ${items.length} objects`);
      ids.push(...items.map(({ id }) => Number(id)));
      marker = nextMarker;
    } while (marker);
    return ids;
  };
  expect(await readAll({ state: 'Active' })).toEqual(Array.from({ length: Math.ceil(total / 7) }, (_, n) => n * 7));
  expect(await readAll({ id: '99999' })).toEqual([99_999]);
});

test("a client's status covers its role and both key pairs", () => {
  const status = (role: string | undefined, ...days: number[]) => {
    const expiries = days.map((each) => new Date(each * 86_400_000).toISOString());
    return clientStatus(
      { role, certificates: expiries.map((expires) => ({ fingerprint: '', issued: '', expires })) },
      0,
    );
  };
  const found = [[31], [30], [0], [5, 700], [-1, 700], [-2, -1]].map((days) => status('role', ...days));
  expect(found).toEqual(['valid', 'expiring', 'expired', 'expiring', 'oneExpired', 'expired']);
  expect(status(undefined, 700)).toBe('noRole');
});
