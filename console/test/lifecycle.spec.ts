import { createPublicKey, publicEncrypt, randomBytes, randomUUID } from 'node:crypto';
import { copyFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Page } from '@playwright/test';
import { expect, review, signIn, test, visit, type User } from './harness';
import { withDirectory } from './harness/files';
import { shared } from './harness/shared';
import { button, createKey, describeKey, rows, submit } from './keys';
import { openTab } from './values';

const day = 86_400;
const now = () => Date.now() / 1000;

/** Edits the real responses to some operations. The nodes' clocks cannot be advanced by days. */
async function editResponses(page: Page, operations: RegExp, edit: (body: string) => string): Promise<void> {
  await page.route('**', async (route, request) => {
    if (!operations.test(request.headers()['x-amz-target'] ?? request.url())) return route.fallback();
    const response = await route.fetch();
    return route.fulfill({ response, body: edit(await response.text()) });
  });
}

test.afterEach(({ page }) => page.unrouteAll({ behavior: 'ignoreErrors' }));

test("a secret's overdue rotation is marked in the list and on its page", async ({ page, account }) => {
  const { client } = account.admin;
  await client.json('secretsmanager', 'CreateSecret', { Name: 'db', SecretString: 'x' });
  await client.json('secretsmanager', 'RotateSecret', {
    SecretId: 'db',
    RotationLambdaARN: `arn:aws:lambda:us-east-1:${account.id}:function:kmsd-random-password`,
    RotationRules: { AutomaticallyAfterDays: 30 },
  });
  await expect
    .poll(() => client.json('secretsmanager', 'DescribeSecret', { SecretId: 'db' }))
    .toHaveProperty('LastRotatedDate');
  await editResponses(page, /DescribeSecret|ListSecrets$/, (body) =>
    body.replace(/"NextRotationDate":[\d.E]+/, `"NextRotationDate":${now() - 3 * day}`),
  );
  await signIn(page, account.admin, '/secrets');
  await expect(rows(page, 'Secrets')).toHaveText([/db.*Overdue/]);
  await page.getByRole('link', { name: 'db', exact: true }).click();
  await expect(page.getByText('The rotation is overdue')).toBeVisible();
  await openTab(page, 'Rotation');
  await expect(button(page, 'Rotate now')).toBeVisible();
  await review(page, 'secret-overdue');
});

test("the start page leads to a key's overdue rotation", async ({ page, account }) => {
  const { KeyId, Arn } = await createKey(account.admin, 'payments');
  await account.admin.client.kms('EnableKeyRotation', { KeyId });
  const due = new Date((now() - 3 * day) * 1000).toISOString();
  const deadlines = [{ kind: 'key_rotation', arn: Arn, name: KeyId, alias: 'alias/payments', due }];
  await editResponses(page, /\/v1\/deadlines\/keys/, (body) =>
    JSON.stringify({ ...(JSON.parse(body) as object), deadlines, counts: { key_rotation: 1 } }),
  );
  await signIn(page, account.admin);
  await expect(page.getByText('alias/payments was due 3 days ago.')).toBeVisible();
  await page.getByRole('link', { name: 'Rotate it' }).click();
  await expect(page.getByRole('heading', { level: 1, name: 'payments' })).toBeVisible();
  await expect(page.getByRole('tab', { name: 'Rotation', selected: true })).toBeVisible();
});

test('a secret whose key is destroyed still opens, and the key is not found', async ({ page, account }) => {
  const { KeyId, Arn } = await createKey(account.admin, 'payments');
  await account.admin.client.json('secretsmanager', 'CreateSecret', { Name: 'db', SecretString: 'x', KmsKeyId: Arn });
  const destroyed = randomUUID();
  await editResponses(page, /DescribeSecret|ListSecret/, (body) => body.replaceAll(KeyId, destroyed));
  await signIn(page, account.admin, '/secrets');
  await page.getByRole('link', { name: 'db', exact: true }).click();
  await openTab(page, 'Versions');
  await expect(rows(page, 'versions')).toHaveCount(1);
  await review(page, 'secret-destroyed-key');
  await page.locator(`a[href*="${destroyed}"]`).first().click();
  await expect(page.getByText('Key not found')).toBeVisible();
  await expect(button(page, 'Actions')).toHaveCount(0);
});

async function importMaterial({ client }: User, KeyId: string, material: Buffer, seconds: number): Promise<void> {
  const { PublicKey, ImportToken } = await client.kms<{ PublicKey: string; ImportToken: string }>(
    'GetParametersForImport',
    { KeyId, WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' },
  );
  const key = createPublicKey({ key: Buffer.from(PublicKey, 'base64'), format: 'der', type: 'spki' });
  const EncryptedKeyMaterial = publicEncrypt({ key, oaepHash: 'sha256' }, material).toString('base64');
  const input = { KeyId, ImportToken, EncryptedKeyMaterial, ExpirationModel: 'KEY_MATERIAL_EXPIRES' };
  // On a busy machine, a near date can pass before the call arrives.
  await expect(() => client.kms('ImportKeyMaterial', { ...input, ValidTo: Math.ceil(now() + seconds) })).toPass();
}

test('imported material is announced before it expires, and missed afterward', async ({ page, account }) => {
  const { admin } = account;
  const material = randomBytes(32);
  const { KeyId } = await createKey(admin, 'legacy', { Origin: 'EXTERNAL' });
  await importMaterial(admin, KeyId, material, 3 * day);
  await admin.client.kms('Encrypt', { KeyId, Plaintext: btoa('card') });
  await signIn(page, admin);
  await expect(page.getByText('The material of alias/legacy expires in 3 days')).toBeVisible();
  await page.getByRole('link', { name: 'Open the key' }).click();
  await expect(page.getByText(/Imported.*, expires/)).toBeVisible();

  await importMaterial(admin, KeyId, material, 2);
  await expect.poll(async () => (await describeKey(admin, KeyId)).KeyState).toBe('PendingImport');
  await page.reload();
  await expect(page.getByText('This key has no key material')).toBeVisible();
  await expect(page.getByText(/, expires/)).toHaveCount(0);
  await review(page, 'key-expired');
  await visit(page, '/keys');
  await expect(rows(page, 'Keys')).toHaveText([/legacy.*Pending import/]);
});

test('a key in a disconnected key store says why it does not work', async ({
  page,
  account,
  cluster,
  operator,
  balancer,
}) => {
  const { admin } = account;
  const { caFile, nodes } = shared();
  const endpoint = `--endpoint=${balancer.url}`;
  // The cluster is its own external key manager.
  const external = await createKey(admin, 'external');
  const printed = await cluster.kmsd(admin, 'xks', 'create', 'archive', '--key', external.Arn, '--json', endpoint);
  const proxy = JSON.parse(printed) as { accessKeyId: string; secretAccessKey: string };
  await withDirectory(async (directory) => {
    const file = path.join(directory, 'routes.yaml');
    const addresses = nodes.map(({ port }) => `127.0.0.1:${port}`);
    copyFileSync(caFile, path.join(directory, 'ca.pem'));
    writeFileSync(file, JSON.stringify({ localhost: { addresses, roots: 'ca.pem' } }));
    await cluster.kmsd(operator, 'config', 'set', `xks.routes=${file}`, endpoint);
  });
  const store = await admin.client.kms<{ CustomKeyStoreId: string }>('CreateCustomKeyStore', {
    CustomKeyStoreName: 'archive',
    CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
    XksProxyConnectivity: 'PUBLIC_ENDPOINT',
    XksProxyUriEndpoint: 'https://localhost',
    XksProxyUriPath: `/${account.id}/archive/kms/xks/v1`,
    XksProxyAuthenticationCredential: { AccessKeyId: proxy.accessKeyId, RawSecretAccessKey: proxy.secretAccessKey },
  });
  await admin.client.kms('ConnectCustomKeyStore', store);
  const { KeyId } = await createKey(admin, 'archive', {
    Origin: 'EXTERNAL_KEY_STORE',
    XksKeyId: external.KeyId,
    ...store,
  });
  await admin.client.kms('DisconnectCustomKeyStore', store);

  await signIn(page, admin, '/keys');
  await expect(rows(page, 'Keys').filter({ hasText: 'archive' })).toContainText('Unavailable');
  await page.getByRole('link', { name: 'archive', exact: true }).click();
  await expect(page.getByText('its key store is disconnected')).toContainText("This account's administrator");
  await expect(page.getByText('This type does not rotate')).toBeVisible();
  await review(page, 'key-unavailable');

  await button(page, 'Disable').click();
  await submit(page, 'Disable key');
  await admin.client.kms('ConnectCustomKeyStore', store);
  expect((await describeKey(admin, KeyId)).KeyState).toBe('Disabled');
});
