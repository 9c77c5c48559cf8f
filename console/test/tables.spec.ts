import { routes } from '../src/routes';
import { expect, signIn, test, visit } from './harness';
import { expectTablesFit, laptop } from './harness/review';
import { button, createKey, createRole, repeat, rows } from './keys';
import { createClient } from './kmip';

test.use({ viewport: laptop });

const long = (start: string, length = 64) => start.padEnd(length, 'withoutanybreak');

// review measures the tables in other dialogs, and those that need other data.
test('no table cuts off a column at 1,280 pixels, even with long names', async ({
  page,
  account,
  cluster,
  operator,
}) => {
  const { admin } = account;
  const [name, team, app] = [long('name', 200), long('team', 40), long('app', 40)];
  const Tags = [{ TagKey: long('tag', 128), TagValue: name }];
  const { KeyId } = await createKey(admin, name, { Description: name, Tags, MultiRegion: true });
  await admin.client.kms('EnableKeyRotation', { KeyId });
  await admin.client.kms('ScheduleKeyDeletion', { KeyId: (await createKey(admin, 'retired')).KeyId });
  await createKey(admin, 'databases');
  await createClient(cluster, admin, long('client', 40));
  await admin.client.json('secretsmanager', 'CreateSecret', {
    Name: name,
    SecretString: 'x',
    KmsKeyId: `alias/${name}`,
    ClientRequestToken: long('version'),
    AddReplicaRegions: [{ Region: 'ap-southeast-2' }],
  });
  await admin.client.json('ssm', 'PutParameter', { Name: name, Value: 'x', Type: 'SecureString', KeyId });
  await cluster.kmsd(admin, 'team', 'create', team, '--secret', name);
  await cluster.kmsd(admin, 'app', 'create', app, '--secret', name);
  await cluster.kmsd(admin, 'key', 'share', KeyId, '--app', app, '--team', team);
  const user = await account.createUser(long('user'), ['kms:Decrypt']);
  const role = await createRole(cluster, account, long('role'), long('session'));
  const operation = 'GenerateDataKeyPairWithoutPlaintext';
  const EncryptionContext = { [long('context')]: name };
  const Constraints = { EncryptionContextEquals: EncryptionContext };
  await admin.client.kms('CreateGrant', {
    KeyId,
    Name: name,
    GranteePrincipal: role.arn,
    Operations: [operation],
    Constraints,
  });
  for (const { client } of [role, user])
    await repeat(1, client, operation, { KeyId, KeyPairSpec: 'ECC_NIST_P256', EncryptionContext });
  await repeat(1, admin.client, 'CreateKey', { Policy: '{}' });

  async function measure(route: string): Promise<void> {
    await visit(page, '/no-such-page'); // Removes the tables of the previous page.
    await expect(page.getByRole('table')).toHaveCount(0);
    await visit(page, route);
    await expect(page.getByRole('table').or(page.getByRole('tab')).first()).toBeVisible();
    await expectTablesFit(page, route);
    for (const tab of await page.getByRole('tab').all()) {
      await tab.click();
      await expectTablesFit(page, `${route}, ${await tab.innerText()}`);
    }
  }
  const lists = routes.filter(({ nav }) => nav);
  await signIn(page, admin, '/keys?columns=keyId+state+keySpec+lastUsed+nextRotation+deletionDate+created+tags');
  await expect(rows(page, 'Keys').filter({ hasText: KeyId })).toBeVisible();
  await expectTablesFit(page, 'all columns of the keys');
  for (const { path } of lists.filter(({ nav }) => nav?.section !== 'Operations')) await measure(path);
  const details = [
    `/keys/${KeyId}`,
    `/secrets/${name}`,
    `/parameters/${name}`,
    `/users/${user.name}`,
    `/kmip/clients/${long('client', 40)}`,
  ];
  for (const route of details) await measure(route);
  await visit(page, `/keys/${KeyId}`);
  await button(page, 'Disable').click();
  await expect(page.getByRole('dialog').getByRole('table').first()).toBeVisible();
  await expectTablesFit(page, 'the dialog that disables a key');

  await signIn(page, operator);
  for (const { path } of lists.filter(({ nav }) => nav?.section === 'Operations')) await measure(path);
  await measure(`/all-accounts/audit?account=${account.id}&show=refused`);
});
