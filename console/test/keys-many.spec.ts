import { expect, policy, signIn, test, visit } from './harness';
import {
  allowAccount,
  button,
  createKey,
  createRole,
  describeKey,
  enterPolicy,
  pickPrincipal,
  rows,
  submit,
} from './keys';

test('the long lists of a key have pages and a search', async ({ page, account, cluster }) => {
  const { KeyId } = await createKey(account.admin, 'volumes');
  const useKey = async (Name: string) => {
    const { arn, client } = await createRole(cluster, account, Name);
    await account.admin.client.kms('CreateGrant', {
      KeyId,
      Name,
      GranteePrincipal: arn,
      Operations: ['Encrypt', 'Decrypt'],
    });
    await client.kms('Encrypt', { KeyId, Plaintext: 'eA==' });
  };
  await Promise.all(Array.from({ length: 26 }, (_, index) => useKey(`host-${index + 10}`)));
  const search = async (noun: string, table: string, firstPage: number) => {
    await expect(rows(page, table)).toHaveCount(firstPage);
    await page.getByRole('searchbox', { name: `Search ${noun}` }).fill('HOST-23');
    await expect(rows(page, table)).toHaveText([/host-23/]);
  };

  await signIn(page, account.admin, `/keys/${KeyId}?tab=access`);
  await search('principals', 'Who can use this key', 25);

  await page.getByRole('tab', { name: 'Grants' }).click();
  await expect(rows(page, 'Grants')).toHaveCount(25);
  await pickPrincipal(page, 'Grantee or grant ID', 'host-23');
  await expect(rows(page, 'Grants')).toHaveText([/host-23/]);
  await page.getByRole('combobox', { name: 'Grantee or grant ID' }).clear();
  await page.keyboard.press('Escape');
  await expect(rows(page, 'Grants')).toHaveCount(25);

  await page.getByRole('tab', { name: 'Use', exact: true }).click();
  await search('callers', 'Callers', 10);

  await button(page, 'Disable').click();
  const dialog = page.getByRole('dialog');
  await expect(dialog).toContainText('26 callers used this key');
  await dialog.getByRole('searchbox').press('Enter');
  await dialog.getByRole('searchbox').fill('host-23');
  await expect(rows(dialog, 'Callers')).toHaveCount(1);
  await submit(page, 'Cancel');
  expect((await describeKey(account.admin, KeyId)).KeyState).toBe('Enabled');

  await visit(page, `/keys/${KeyId}/policy`);
  const deny = { Effect: 'Deny', Principal: '*', Action: 'kms:Encrypt', Resource: '*' };
  await enterPolicy(page, policy(allowAccount(account), deny));
  await button(page, 'Review changes').click();
  await search('affected callers', 'Affected callers', 10);
});
