import { publicEncrypt, createPublicKey, randomBytes } from 'node:crypto';
import type { Page } from '@playwright/test';
import { GetSecretDeadlines } from '../../src/api/admin.gen';
import { expect, markup, type Account, type User } from '../harness';
import type { Balancer } from '../harness/balancer';
import type { Cluster } from '../harness/cluster';
import { createKey, repeat } from '../keys';
import { createClient } from '../kmip';

const scale = Number(process.env.KMSD_CONSOLE_SCALE ?? 1);

interface Fixtures {
  page: Page;
  account: Account;
  cluster: Cluster;
  balancer: Balancer;
  operator: User;
}

export type Shop = Awaited<ReturnType<typeof fillShop>>;

export const firstValue = '{"user":"shop","password":"hunter2","id":12345678901234567890}';

async function times(count: number, call: () => Promise<unknown>): Promise<void> {
  await Promise.all(
    Array.from({ length: 32 }, async () => {
      while (count-- > 0) await call();
    }),
  );
}

/** For each step of the scale, it adds 100 keys and 2,000 events. A call for ten values leaves eleven. */
async function addNoise({ client }: User): Promise<void> {
  const Names = Array.from({ length: 10 }, (_, index) => `/noise/${index}`);
  for (const Name of Names) await client.json('ssm', 'PutParameter', { Name, Value: 'x', Type: 'SecureString' });
  await times(100 * scale, () => client.kms('CreateKey', {}));
  await times(175 * scale, () => client.json('ssm', 'GetParameters', { Names, WithDecryption: true }));
}

async function importExpiring(admin: User): Promise<void> {
  const { KeyId } = await createKey(admin, 'imported', { Origin: 'EXTERNAL' });
  const input = { KeyId, WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' };
  const { PublicKey = '', ImportToken } = await admin.client.kms<Record<string, string>>(
    'GetParametersForImport',
    input,
  );
  const key = createPublicKey({ key: Buffer.from(PublicKey, 'base64'), format: 'der', type: 'spki' });
  const EncryptedKeyMaterial = publicEncrypt({ key, oaepHash: 'sha256' }, randomBytes(32)).toString('base64');
  await admin.client.kms('ImportKeyMaterial', {
    KeyId,
    ImportToken,
    EncryptedKeyMaterial,
    ValidTo: Math.floor(Date.now() / 1000) + 5 * 86_400,
  });
}

async function addTrouble({ account: { admin, id }, cluster }: Fixtures): Promise<void> {
  for (const alias of ['legacy', 'unused'])
    await admin.client.kms('ScheduleKeyDeletion', { KeyId: (await createKey(admin, alias)).KeyId });
  await repeat(1, admin.client, 'Encrypt', { KeyId: 'alias/legacy', Plaintext: 'AAAA' });
  await importExpiring(admin);
  await admin.client.json('secretsmanager', 'CreateSecret', { Name: 'retired', SecretString: 'x' });
  await admin.client.json('secretsmanager', 'DeleteSecret', { SecretId: 'retired' });
  await admin.client.json('secretsmanager', 'GetSecretValue', { SecretId: 'retired' }).catch(() => undefined);
  const Timestamp = new Date(Date.now() + 5 * 86_400_000).toISOString();
  const Policies = JSON.stringify([{ Type: 'Expiration', Version: '1.0', Attributes: { Timestamp } }]);
  await admin.client.json('ssm', 'PutParameter', {
    Name: '/trial',
    Type: 'String',
    Value: 'x',
    Tier: 'Advanced',
    Policies,
  });
  await createClient(cluster, admin, 'orders-db', '--days=10');
  await cluster.kmsd(admin, 'kmip', 'object', 'create', 'master', '--client=orders-db');
  // The built-in function cannot rotate a binary value.
  await admin.client.json('secretsmanager', 'CreateSecret', { Name: 'seed', SecretBinary: 'AAAA' });
  const RotationLambdaARN = `arn:aws:lambda:us-east-1:${id}:function:kmsd-random-password`;
  await admin.client.json('secretsmanager', 'RotateSecret', {
    SecretId: 'seed',
    RotationLambdaARN,
    RotationRules: { AutomaticallyAfterDays: 30 },
  });
  await expect.poll(() => admin.client.admin(GetSecretDeadlines, {})).toMatchObject({ counts: { secret_rotation: 1 } });
}

export async function fillShop(fixtures: Fixtures) {
  const { account } = fixtures;
  const { client } = account.admin;
  const { KeyId } = await createKey(account.admin, 'databases');
  const { ARN } = await client.json<{ ARN: string }>('secretsmanager', 'CreateSecret', {
    Name: 'shop/db',
    SecretString: firstValue,
    KmsKeyId: KeyId,
  });
  await client.json('ssm', 'PutParameter', {
    Name: '/shop/token',
    Value: 'first',
    Type: 'SecureString',
    KeyId,
    Tier: 'Advanced',
  });
  const auditor = await account.createUser('auditor');
  await client.query('iam', 'AttachUserPolicy', {
    UserName: 'auditor',
    PolicyArn: 'arn:aws:iam::aws:policy/KmsdAuditor',
  });
  const reader = await account.createUser('reader', ['kms:Decrypt'], {
    Effect: 'Allow',
    Action: 'secretsmanager:GetSecretValue',
    Resource: ARN,
  });
  for (const EncryptionContext of [{ 'kmsd:volume': markup }, { 'kmsd:purpose': 'kubernetes' }])
    await repeat(47, client, 'Encrypt', { KeyId, Plaintext: 'AAAA', EncryptionContext });
  await repeat(3, reader.client, 'Encrypt', { KeyId, Plaintext: 'AAAA' });
  await addTrouble(fixtures);
  await addNoise(account.admin);
  return { ...fixtures, KeyId, auditor, reader };
}
