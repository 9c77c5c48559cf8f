import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import { expect, review, signIn, test, type User } from './harness';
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

test('an endpoint rotates one secret, and fails for another', async ({
  page,
  account,
  cluster,
  operator,
  balancer,
}) => {
  const { admin } = account;
  const rotator = await account.createUser('rotator', ['secretsmanager:*']);
  const certificate = await localCertificate();
  const endpoint = createServer(certificate, (request, response) => {
    rotate(rotator, request).then(
      () => response.writeHead(204).end(),
      () => response.writeHead(503).end(),
    );
  });
  await once(endpoint.listen(0, '127.0.0.1').unref(), 'listening');
  await withDirectory(async (directory) => {
    const url = `https://localhost:${(endpoint.address() as AddressInfo).port}/postgres`;
    const entry = { url, accounts: [account.id], 'key-file': 'signing.key', roots: 'tls.pem' };
    const file = path.join(directory, 'functions.yaml');
    writeFileSync(path.join(directory, 'signing.key'), randomBytes(32).toString('hex'), { mode: 0o600 });
    writeFileSync(path.join(directory, 'tls.pem'), certificate.cert);
    writeFileSync(file, JSON.stringify({ [`arn:aws:lambda:us-east-1:${account.id}:function:postgres`]: entry }));
    await cluster.kmsd(operator, 'config', 'set', `rotation.functions=${file}`, `--endpoint=${balancer.url}`);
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
