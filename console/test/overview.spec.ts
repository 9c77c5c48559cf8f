import { expect, signIn, test, type User } from './harness';
import { createKey, rows } from './keys';

async function useAndDelete(user: User, alias: string) {
  const key = await createKey(user, alias);
  await user.client.kms('Encrypt', { KeyId: key.KeyId, Plaintext: 'eA==' });
  await user.client.kms('ScheduleKeyDeletion', { KeyId: key.KeyId });
}

test('several deletions under one prefix are one row of the overview', async ({ page, account: { admin } }) => {
  for (const alias of ['pay/tenants/a', 'pay/tenants/b', 'pay/tenants/c', 'pay/orders'])
    await useAndDelete(admin, alias);
  await createKey(admin, 'pay/tenants/stays');
  await expect(admin.client.kms('Encrypt', { KeyId: 'alias/pay/tenants/b', Plaintext: 'eA==' })).rejects.toThrow();
  for (const Name of ['tenants/a', 'tenants/b']) {
    await admin.client.json('secretsmanager', 'CreateSecret', { Name, SecretString: 'x' });
    await admin.client.json('secretsmanager', 'DeleteSecret', { SecretId: Name });
    await expect(admin.client.json('secretsmanager', 'GetSecretValue', { SecretId: Name })).rejects.toThrow();
  }
  await signIn(page, admin);
  const keys = page.getByRole('group', { name: 'Keys that will be deleted' });
  const secrets = page.getByRole('group', { name: 'Secrets that will be deleted' });
  await expect(keys.getByRole('link')).toHaveText(['Review them', 'Cancel the deletion']);
  await expect(keys).toContainText(
    /3 used keys under pay\/tenants\/ .* first in 30 days.* still called: alias\/pay\/tenants\/b.*alias\/pay\/orders will/,
  );
  await expect(keys).not.toContainText('Not fully checked');
  await expect(secrets).toContainText('2 used secrets under tenants/');

  await keys.getByRole('link', { name: 'Review them' }).click();
  await expect(rows(page, 'Keys')).toHaveText([/tenants\/a/, /tenants\/b/, /tenants\/c/]);
  await page.goBack();
  await secrets.getByRole('link', { name: 'Review them' }).click();
  await expect(rows(page, 'Secrets')).toHaveText([/Scheduled for deletion/, /Scheduled for deletion/]);
});

test("the cluster's warning links to a key in another Region", async ({ page, operator }) => {
  const region = 'eu-west-1';
  const created = await operator.client.kms<{ KeyMetadata: { Arn: string } }>('CreateKey', {}, { region });
  const { Arn } = created.KeyMetadata;
  // A real warning would stay in the status of the shared cluster.
  const warnings = [`a key in use is pending deletion: ${Arn}, calls were refused in the last 24 hours`];
  await page.route('**/v1/status', (route) => route.fulfill({ json: { warnings } }));
  await signIn(page, operator);
  await page.getByRole('link', { name: Arn }).click();
  await expect(page.getByRole('button', { name: `Region: ${region}` })).toBeVisible();
  await expect(page.getByRole('main')).toContainText('Enabled');
});
