import type { Page } from '@playwright/test';
import { expect, policy, review, signIn, test, type User } from './harness';
import {
  allow,
  allowAccount,
  button,
  choose,
  createKey,
  createRole,
  describeKey,
  enterPolicy,
  rows,
  shownCommand,
  submit,
} from './keys';

const denied = { code: 'AccessDeniedException' };
const outcome = (page: Page) => page.getByRole('status', { name: 'Outcome' });
const encrypt = ({ client }: User, KeyId: string) => client.kms<object>('Encrypt', { KeyId, Plaintext: 'eA==' });

async function enter(page: Page, field: string, text: string): Promise<void> {
  await page.getByRole('combobox', { name: field }).fill(text);
  await page.getByRole('combobox', { name: field }).blur();
}

async function startSharing(page: Page, kind: string, name: string): Promise<void> {
  await button(page, 'Share').click();
  await choose(page, /^Share with/, kind);
  await enter(page, 'Name or ARN', name);
}

async function remove(page: Page, holder: string): Promise<void> {
  await button(page, `Remove ${holder}`).click();
  await submit(page, 'Remove');
}

test('a key administrator shares a key, and learns what a removal leaves', async ({ page, account, cluster }) => {
  const { admin } = account;
  const { KeyId } = await createKey(admin, 'payments');
  const keeper = await account.createUser('keeper');
  const bob = await account.createUser('bob');
  await admin.client.query('iam', 'AttachUserPolicy', {
    UserName: 'keeper',
    PolicyArn: 'arn:aws:iam::aws:policy/KmsdKeyAdministrator',
  });
  await cluster.kmsd(admin, 'team', 'create', 'pay', '--no-rights');
  await admin.client.query('iam', 'AddUserToGroup', { UserName: 'bob', GroupName: 'team-pay' });

  await signIn(page, keeper, `/keys/${KeyId}?tab=access`);
  await startSharing(page, 'User', 'bob');
  await page.getByRole('radio', { name: 'Encrypt only' }).check();
  await review(page, 'key-share');
  await cluster.kmsd(keeper, ...(await shownCommand(page, 'kmsd command')).split(' ').slice(1));
  await submit(page, 'Cancel');
  const ciphertext = await encrypt(bob, KeyId);
  await expect(bob.client.kms('Decrypt', ciphertext)).rejects.toMatchObject(denied);

  await startSharing(page, 'Team', 'pay');
  await submit(page, 'Share');
  await expect(outcome(page)).toContainText('saved, and in effect');
  await expect(rows(page, 'Shares')).toHaveText([/^payTeamUse/, /^bobUserEncrypt only/]);
  await remove(page, 'user bob');
  await expect(outcome(page)).toContainText(/removed, but access remains.*kmsd key unshare .* --team pay/);
  await expect(outcome(page)).toBeInViewport();
  await bob.client.kms('Decrypt', ciphertext);
  await expect(rows(page, 'Who can use this key').filter({ hasText: 'bob' })).toHaveCount(1);
  await expect.soft(page.getByText('Anyone', { exact: true })).toHaveCount(0);
  await review(page, 'key-share-remains');

  await page.getByRole('tab', { name: 'Policy' }).click();
  await expect(rows(page, 'Statements')).toHaveText([
    /This account/,
    /single sign-on members only/,
    /pay Team, local members/,
  ]);
  await review(page, 'key-share-statements');
});

test('an administration share is enough to share a key, and a removal outlasts a failed check', async ({
  page,
  account,
  cluster,
}) => {
  const { KeyId } = await createKey(account.admin, 'payments');
  const ada = await account.createUser('ada');
  const bob = await account.createUser('bob');
  await cluster.kmsd(account.admin, 'key', 'share', KeyId, '--user', 'ada', '--admin');
  await signIn(page, ada, `/keys/${KeyId}?tab=access`);
  await startSharing(page, 'User', 'bob');
  await submit(page, 'Share');
  await expect(outcome(page)).toContainText('saved, and in effect');
  await encrypt(bob, KeyId);

  const refusal = { status: 400, json: { __type: 'ValidationException', message: 'Refused.' } };
  await page.route('**/v1/key-shares/check', (route) => route.fulfill(refusal), { times: 1 });
  await remove(page, 'user bob');
  await expect(outcome(page)).toContainText(/removed, but not checked.*Refused/);
  await expect(encrypt(bob, KeyId)).rejects.toMatchObject(denied);
  await button(page, 'Retry').click();
  await expect(outcome(page)).toContainText('that access has ended');
});

test('the editor drops a deleted holder, and says who gains and loses access', async ({ page, account, cluster }) => {
  const { admin } = account;
  const partner = await cluster.createAccount();
  const gone = await createRole(cluster, account, 'gone');
  const bob = await account.createUser('bob');
  const Policy = policy(
    allowAccount(account),
    allow('Gone', gone.arn, 'kms:Decrypt'),
    allow('Bob', bob.arn, 'kms:Encrypt'),
  );
  const { KeyId, Arn } = await createKey(admin, 'payments', { Policy });
  await admin.client.query('iam', 'DeleteRole', { RoleName: 'gone' });
  const stored = await admin.client.kms<{ Policy: string }>('GetKeyPolicy', { KeyId });

  await signIn(page, admin, `/keys/${KeyId}/policy`);
  await enterPolicy(page, stored.Policy.replace(bob.arn, partner.id));
  await expect(button(page, 'Drop them')).toBeVisible();
  await review(page, 'policy-deleted');
  await button(page, 'Drop them').click();
  await button(page, 'Review changes').click();
  await expect(rows(page, 'Who gains')).toHaveText([new RegExp(`Gains.*${partner.id}Encrypt`), /Loses.*bobEncrypt/]);
  await review(page, 'policy-gains');
  await button(page, 'Save policy').click();
  await expect(page.getByText(/The key policy of .* is saved/)).toBeVisible();
  await encrypt(partner.admin, Arn);
  await expect(encrypt(bob, Arn)).rejects.toMatchObject(denied);
});

test('an alias moves to an enabled key, if the old key keeps a name', async ({ page, account, cluster }) => {
  const { admin } = account;
  const bob = await account.createUser('bob');
  const old = await createKey(admin, 'shop', {
    Policy: policy(allowAccount(account), allow('Bob', bob.arn, 'kms:Encrypt')),
  });
  const next = await createKey(admin, 'shop-next');
  await admin.client.kms('DisableKey', { KeyId: (await createKey(admin, 'retired')).KeyId });
  const dialog = page.getByRole('dialog');

  await signIn(page, admin, `/keys/${old.KeyId}?tab=names`);
  await button(page, 'Move alias/shop').click();
  await expect(dialog).toContainText("This is the key's last name");
  await cluster.kmsd(admin, ...(await shownCommand(dialog, 'kmsd command')).split(' ').slice(1));
  await submit(page, 'Cancel');
  await expect(rows(page, 'Aliases')).toHaveCount(2);

  await button(page, 'Move alias/shop').click();
  await enter(page, 'New key', 'retired');
  await expect(dialog).toContainText('That key is not enabled');
  await expect(button(dialog, 'Move alias')).toBeDisabled();
  await enter(page, 'New key', 'shop-next');
  await expect(dialog).toContainText(/Loses access.*bob/);
  await review(page, 'key-alias-move');
  await submit(page, 'Move alias');
  expect((await describeKey(admin, 'alias/shop')).KeyId).toBe(next.KeyId);
  await expect(encrypt(bob, 'alias/shop')).rejects.toMatchObject(denied);
});
