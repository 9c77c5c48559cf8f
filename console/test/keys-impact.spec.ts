import type { Locator, Page } from '@playwright/test';
import { expect, policy, review, signIn, test, visit, type User } from './harness';
import { allow, allowAccount, button, createKey, rows, runInShell, submit } from './keys';

const secrets = ({ client }: User, operation: string, input: object) =>
  client.json<{ SecretString?: string }>('secretsmanager', operation, input);
const parameters = ({ client }: User, operation: string, input: object) =>
  client.json<{ Parameter: { Value: string } }>('ssm', operation, input);
const createSecret = (user: User, Name: string, KmsKeyId: string) =>
  secrets(user, 'CreateSecret', { Name, KmsKeyId, SecretString: 'first', ClientRequestToken: crypto.randomUUID() });
const putSecret = (user: User, SecretId: string) =>
  secrets(user, 'PutSecretValue', { SecretId, SecretString: 'next', ClientRequestToken: crypto.randomUUID() });
const putParameter = (user: User, Name: string, KeyId?: string) =>
  parameters(user, 'PutParameter', { Name, KeyId, Value: 'first', Type: 'SecureString', Overwrite: true });
const addAlias = ({ client }: User, name: string, TargetKeyId: string) =>
  client.kms('CreateAlias', { AliasName: `alias/${name}`, TargetKeyId });

/** Allows an action on keys only when a service calls, and optionally only for the secrets with a name. */
function through(service: string, Action: string, Resource: string, secret?: string) {
  const StringEquals = { 'kms:ViaService': `${service}.us-east-1.amazonaws.com` };
  const StringLike = secret && { 'kms:EncryptionContext:SecretARN': `*:secret:${secret}-*` };
  return { Effect: 'Allow', Action, Resource, Condition: { StringEquals, StringLike } };
}

const byAlias = {
  Effect: 'Allow',
  Action: 'kms:Encrypt',
  Resource: '*',
  Condition: { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': 'alias/shop' } },
};

const byRequest = { ...byAlias, Condition: { StringEquals: { 'kms:RequestAlias': 'alias/shop' } } };

const reads = ['secretsmanager:GetSecretValue'];
const listed = (scope: Locator, name: string) => scope.getByRole('group', { name, exact: true }).getByRole('listitem');

/** Returns the names of the calls that fail. */
async function failing(calls: Record<string, () => Promise<unknown>>): Promise<string[]> {
  const names: string[] = [];
  for (const [name, call] of Object.entries(calls)) await call().catch(() => names.push(name));
  return names;
}

async function startMove(page: Page, to: string): Promise<Locator> {
  await button(page, 'Move alias/shop').click();
  await page.getByRole('combobox', { name: 'New key' }).fill(to);
  await page.getByRole('option', { name: `alias/${to}` }).click();
  await expect(button(page, 'Move alias')).toBeEnabled();
  return page.getByRole('dialog');
}

test('moving an alias names everyone whose calls then fail', async ({ page, account, cluster }) => {
  const { admin, createUser } = account;
  const partner = await cluster.createAccount();
  const Policy = policy(allowAccount(account), allow('Partner', partner.id, 'kms:Encrypt'));
  const old = await createKey(admin, 'shop', { Policy });
  await createKey(admin, 'shop-next', { Policy });
  await addAlias(admin, 'shop-old', old.KeyId);
  await createSecret(admin, 'db', 'alias/shop');
  await createSecret(admin, 'pinned', old.Arn);
  await putParameter(admin, '/token', 'alias/shop');
  const anna = await createUser('anna', reads, through('secretsmanager', 'kms:Decrypt', old.Arn));
  const ben = await createUser('ben', reads, through('secretsmanager', 'kms:Decrypt', old.Arn, 'db'));
  const cleo = await createUser('cleo', ['ssm:PutParameter'], through('ssm', 'kms:Encrypt', old.Arn));
  const dora = await createUser('dora', reads, through('secretsmanager', 'kms:Decrypt', '*', 'db'));
  const emil = await createUser('emil', byAlias);
  await createUser('gus', byRequest);
  const hana = await createUser('hana', ['kms:Encrypt'], { Effect: 'Deny', Action: 'kms:*', Resource: old.Arn });
  const finn = await createUser('finn');
  await createUser('unrelated', reads, through('secretsmanager', 'kms:Decrypt', old.Arn, 'elsewhere'));
  const grant = { KeyId: old.KeyId, GranteePrincipal: finn.arn, Operations: ['GenerateDataKeyWithoutPlaintext'] };
  await admin.client.kms('CreateGrant', grant);
  const calls = {
    anna: () => secrets(anna, 'GetSecretValue', { SecretId: 'db' }),
    ben: () => secrets(ben, 'GetSecretValue', { SecretId: 'db' }),
    cleo: () => putParameter(cleo, '/token'),
    dora: () => secrets(dora, 'GetSecretValue', { SecretId: 'db' }),
    emil: () => emil.client.kms('Encrypt', { KeyId: 'alias/shop', Plaintext: 'eA==' }),
    'emil, old key': () => emil.client.kms('Encrypt', { KeyId: old.Arn, Plaintext: 'eA==' }),
    finn: () => finn.client.kms('GenerateDataKeyWithoutPlaintext', { KeyId: 'alias/shop', KeySpec: 'AES_256' }),
    hana: () => hana.client.kms('Encrypt', { KeyId: 'alias/shop', Plaintext: 'eA==' }),
  };
  expect(await failing(calls)).toEqual(['hana']);

  await signIn(page, admin, `/keys/${old.KeyId}?tab=access`);
  const readers = rows(page, 'Who can use it through a service').getByRole('rowheader');
  await expect(readers).toHaveText([/anna/, /ben/, /cleo/, /dora/]);
  await review(page, 'key-access-services');
  await visit(page, `/keys/${old.KeyId}?tab=names`);
  const dialog = await startMove(page, 'shop-next');
  await expect(listed(dialog, 'Loses access')).toHaveText([
    'anna User (decrypt; through secrets)',
    'ben User (decrypt; through secrets)',
    'cleo User (encrypt; through parameters)',
    'finn User (encrypt)',
  ]);
  await expect(listed(dialog, 'May lose access')).toContainText([partner.id]);
  await expect(listed(dialog, 'Loses the old key')).toHaveText(['emil User (encrypt)']);
  await expect(listed(dialog, 'May lose the old key')).toHaveText(['gus User (encrypt; under conditions)']);
  await expect(listed(dialog, 'May gain access')).toHaveText(['hana User (encrypt)']);
  await expect(rows(dialog, 'Values').getByRole('rowheader')).toHaveText(['db', '/token']);
  await expect(dialog).toContainText("Other accounts' values that store the alias are not listed");
  await expect(dialog).not.toContainText(/Not checked|Everyone/);
  await review(page, 'key-alias-move-readers');
  await submit(page, 'Move alias');

  await putSecret(admin, 'db');
  expect(await failing(calls)).toEqual(['anna', 'ben', 'cleo', 'emil, old key', 'finn']);
});

test('a move is called harmless only if everything was checked', async ({ page, account }) => {
  const { admin, createUser } = account;
  const { KeyId } = await createKey(admin, 'shop');
  await createKey(admin, 'shop-next');
  await addAlias(admin, 'shop-old', KeyId);
  await createUser('dora', reads, through('secretsmanager', 'kms:Decrypt', '*', 'db*'));
  for (let index = 0; index < 20; index++) await createSecret(admin, `db${index}`, 'alias/shop');
  const route = `/keys/${KeyId}?tab=names`;

  await signIn(page, admin, route);
  const dialog = await startMove(page, 'shop-next');
  await expect(dialog).toContainText('Everyone who can use this key can also use the new one');
  await expect(dialog).not.toContainText(/Not checked|other accounts/i);
  await submit(page, 'Cancel');

  await createSecret(admin, 'db20', 'alias/shop');
  await startMove(page, 'shop-next');
  await expect(dialog).toContainText('Not checked: the readers of 1 more value');
  await expect(dialog).not.toContainText('Everyone');

  for (const [name, actions, unchecked] of [
    ['explainer', ['kms:*', 'kmsd:ExplainAccess'], 'secrets, parameters, the readers of secrets (no permission)'],
    ['mover', ['kms:*'], 'secrets, parameters, who loses access (no permission)'],
  ] as const) {
    await signIn(page, await createUser(name, [...actions]), route);
    await startMove(page, 'shop-next');
    await expect(dialog).toContainText(`Not checked: ${unchecked}`);
    await expect(dialog).not.toContainText('Everyone');
  }
});

test('deleting an alias names the values that store it, and their repair works', async ({ page, account, cluster }) => {
  const { admin } = account;
  const { KeyId, Arn } = await createKey(admin, 'shop');
  await addAlias(admin, 'store', KeyId);
  await createSecret(admin, 'by-arn', Arn.replace(`key/${KeyId}`, 'alias/shop'));
  await createSecret(admin, 'by-name', 'alias/shop');
  await createSecret(admin, 'other-name', 'alias/store');
  await putParameter(admin, '/token', 'alias/shop');
  const emil = await account.createUser('emil', byAlias);
  await account.createUser('gus', byRequest);
  const calls = {
    'by-arn': () => putSecret(admin, 'by-arn'),
    'by-name': () => putSecret(admin, 'by-name'),
    'other-name': () => putSecret(admin, 'other-name'),
    '/token': () => putParameter(admin, '/token'),
    emil: () => emil.client.kms('Encrypt', { KeyId, Plaintext: 'eA==' }),
  };

  await signIn(page, admin, `/keys/${KeyId}?tab=names`);
  await button(page, 'Delete alias/shop').click();
  const dialog = page.getByRole('dialog');
  await expect(rows(dialog, 'Values').getByRole('rowheader')).toHaveText(['by-arn', 'by-name', '/token']);
  await expect(listed(dialog, 'Loses access')).toHaveText(['emil User (encrypt)']);
  await expect(listed(dialog, 'May lose access')).toHaveText(['gus User (encrypt; under conditions)']);
  const repairs = await dialog.getByRole('group', { name: 'Commands that repair' }).locator('pre').innerText();
  await review(page, 'key-alias-delete-values');
  await submit(page, 'Delete alias');
  expect(await failing(calls)).toEqual(['by-arn', 'by-name', '/token', 'emil']);

  const [secret = '', parameter = ''] = repairs.split('\n');
  const names = { 'by-arn': secret, 'by-name': secret, '/token': parameter };
  for (const [name, repair] of Object.entries(names)) await runInShell(cluster, admin, repair.replaceAll('NAME', name));
  expect(await secrets(admin, 'GetSecretValue', { SecretId: 'by-name' })).toMatchObject({ SecretString: 'first' });
  const stored = await parameters(admin, 'GetParameter', { Name: '/token', WithDecryption: true });
  expect(stored.Parameter.Value).toBe('first');
  expect(await failing(calls)).toEqual(['emil']);
});

test('the question before disabling tells a used key from an unused one', async ({ page, account }) => {
  const { admin } = account;
  const { KeyId, Arn } = await createKey(admin, 'shop');
  const dialog = page.getByRole('dialog');
  await signIn(page, admin, `/keys/${KeyId}`);
  await button(page, 'Disable').click();
  await expect(dialog).toContainText(/Last usedNeverLast rotatedNeverGrantsNoneCan use.*administrator/);
  await expect(dialog).toContainText(/No secret, parameter or KMIP object.*The audit log shows no use/);
  await expect(dialog).not.toContainText(/Not listed|Not checked|public key/);
  await review(page, 'key-disable-unused');

  const anna = await account.createUser('anna', reads, through('secretsmanager', 'kms:Decrypt', Arn));
  await admin.client.kms('CreateGrant', { KeyId, GranteePrincipal: anna.arn, Operations: ['Encrypt'] });
  await admin.client.kms('RotateKeyOnDemand', { KeyId });
  await createSecret(admin, 'db', 'alias/shop');
  await expect.poll(() => admin.client.kms('GetKeyLastUsage', { KeyId })).toHaveProperty('KeyLastUsage.Timestamp');
  await page.reload();
  await expect(page.getByRole('main')).toContainText(/Last rotated(just now|\d+ min)/);
  await button(page, 'Disable').click();
  await expect(dialog).toContainText(/Last used(just now|\d+ min).*Last rotated(just now|\d+ min).*Grants1/);
  await expect(dialog).toContainText('anna User (decrypt, encrypt; through secrets)');
  await expect(dialog).toContainText('Not listed: files, disks or databases');
  await expect(dialog).not.toContainText('other accounts');
  await review(page, 'key-disable-used');
  await submit(page, 'Cancel');

  // The slower facts do not hold up a key that must be stopped.
  await page.route('**/v1/access/who', () => undefined);
  await button(page, 'Disable').click();
  await submit(page, 'Disable key');
  await expect(secrets(anna, 'GetSecretValue', { SecretId: 'db' })).rejects.toThrow();
});
