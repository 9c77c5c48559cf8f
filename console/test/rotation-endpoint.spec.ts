import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage, RequestListener } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import { onSecret } from './dialogs';
import { expect, review, signIn, test, type Account, type User } from './harness';
import type { Balancer } from './harness/balancer';
import type { Cluster } from './harness/cluster';
import { localCertificate, withDirectory } from './harness/files';
import { button, rows, submit } from './keys';
import { callers, openTab, shownValue } from './values';

/** Does what an endpoint must do in each step of a rotation. It fails for the secret named "broken". */
async function rotate({ client }: User, request: IncomingMessage): Promise<void> {
  const { Step, SecretId, ClientRequestToken } = (await json(request)) as Record<
    'Step' | 'SecretId' | 'ClientRequestToken',
    string
  >;
  const call = <Output>(operation: string, input = {}) =>
    client.json<Output>('secretsmanager', operation, { SecretId, ...input });
  if (SecretId.includes(':broken-')) throw new Error('the database is down');
  if (Step === 'createSecret')
    await call('PutSecretValue', { ClientRequestToken, SecretString: 'rotated', VersionStages: ['AWSPENDING'] });
  if (Step !== 'finishSecret') return;
  const { VersionId } = await call<{ VersionId: string }>('GetSecretValue');
  const move = { VersionStage: 'AWSCURRENT', MoveToVersionId: ClientRequestToken, RemoveFromVersionId: VersionId };
  await call('UpdateSecretVersionStage', move);
}

interface Fixtures {
  account: Account;
  cluster: Cluster;
  operator: User;
  balancer: Balancer;
}

/** Starts an endpoint, and makes it the cluster's only function, with the name postgres. */
async function register({ account, cluster, operator, balancer }: Fixtures, handle: RequestListener) {
  const certificate = await localCertificate();
  const endpoint = createServer(certificate, handle);
  await once(endpoint.listen(0, '127.0.0.1').unref(), 'listening');
  await withDirectory(async (directory) => {
    const url = `https://localhost:${(endpoint.address() as AddressInfo).port}/postgres`;
    const entry = { url, accounts: [account.id], 'key-file': 'signing.key', roots: 'tls.pem' };
    const file = path.join(directory, 'functions.yaml');
    writeFileSync(path.join(directory, 'signing.key'), randomBytes(32).toString('hex'), { mode: 0o600 });
    writeFileSync(path.join(directory, 'tls.pem'), certificate.cert);
    writeFileSync(file, JSON.stringify({ [`arn:aws:lambda:us-east-1:${account.id}:function:postgres`]: entry }));
    await cluster.kmsd(operator, 'config', 'set', `rotation.functions=${file}`, '--yes', `--endpoint=${balancer.url}`);
  });
  return endpoint;
}

test('an endpoint rotates one secret, and fails for another', async ({
  page,
  account,
  cluster,
  operator,
  balancer,
}) => {
  const { admin } = account;
  const rotator = await account.createUser('rotator', ['secretsmanager:*']);
  const endpoint = await register({ account, cluster, operator, balancer }, (request, response) => {
    rotate(rotator, request).then(
      () => response.writeHead(204).end(),
      () => response.writeHead(503).end(),
    );
  });

  async function startRotation(Name: string): Promise<void> {
    await admin.client.json('secretsmanager', 'CreateSecret', { Name, SecretString: 'initial' });
    await signIn(page, admin, '/secrets');
    await page.getByRole('link', { name: Name, exact: true }).click();
    await openTab(page, 'Rotation');
    await button(page, 'Set up rotation').click();
    await page.getByLabel('Function').fill('postgres');
    await page.getByRole('checkbox', { name: 'Also rotate now' }).check();
    await submit(page, 'Save');
  }

  await startRotation('db');
  await expect.poll(() => callers(admin, 'RotationSucceeded')).toHaveLength(1);
  await page.reload();
  await expect(page.getByRole('tabpanel')).toContainText(/Automatic.*Every 30 days.*postgres/);
  await review(page, 'secret-rotation-endpoint');
  await openTab(page, 'Versions');
  await expect(rows(page, 'versions').filter({ hasText: 'AWSCURRENT' })).toContainText('rotator');
  await openTab(page, 'Value');
  await button(page, 'Show value').click();
  await expect(shownValue(page)).toHaveText('rotated');

  await startRotation('broken');
  await expect.poll(() => callers(admin, 'RotationFailed')).not.toHaveLength(0);
  await page.reload();
  await expect(page.getByText('The rotation has failed')).toBeVisible();
  await expect(page.getByText(/createSecret.*503/)).toBeVisible();
  // The retries would go on during later tests.
  await admin.client.json('secretsmanager', 'DeleteSecret', { SecretId: 'broken', ForceDeleteWithoutRecovery: true });
  endpoint.close().closeAllConnections();
});

test('a function that hangs is shown as unfinished, and then as failed', async ({
  page,
  account,
  cluster,
  operator,
  balancer,
}) => {
  const endpoint = await register({ account, cluster, operator, balancer }, () => undefined);
  await onSecret(account, 'CreateSecret', { SecretString: 'initial' });
  await signIn(page, account.admin, '/secrets/shop?tab=rotation');
  await button(page, 'Set up rotation').click();
  await page.getByLabel('Function').fill('postgres');
  await page.getByRole('checkbox', { name: 'Also rotate now' }).check();
  await submit(page, 'Save');
  const unfinished = page.getByText('A rotation has not finished');
  await expect(unfinished).toBeVisible();
  await expect.poll(() => callers(account.admin, 'RotationFailed'), { timeout: 120_000 }).not.toHaveLength(0);
  await button(page, 'Check again').click();
  await expect(page.getByText(/createSecret.*did not respond in time/)).toBeVisible();

  // The next rotation waits for the function, and must not show the failure of the last one as its own.
  await button(page, 'Rotate now').click();
  await page.getByLabel('Give up the unfinished rotation').check();
  const searched = page.waitForResponse('**/v1/events/search');
  await submit(page, 'Rotate now');
  await (await searched).finished();
  await expect(page.getByText('waits for up to five minutes')).toBeVisible();
  expect(await onSecret(account, 'GetSecretValue')).toMatchObject({ SecretString: 'initial' });
  await expect(page.getByText('The rotation has failed')).toHaveCount(0);
  await onSecret(account, 'DeleteSecret', { ForceDeleteWithoutRecovery: true });
  endpoint.close().closeAllConnections();
});
