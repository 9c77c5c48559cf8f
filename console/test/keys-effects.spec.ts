import type { Page } from '@playwright/test';
import { ReplayKeyPolicy } from '../src/api/admin.gen';
import type { Tag } from '../src/keys/api';
import { onSecret } from './dialogs';
import { expect, policy, signIn, test, visit, type Account, type User } from './harness';
import type { Cluster } from './harness/cluster';
import {
  allow,
  allowAccount,
  button,
  choose,
  createKey,
  describeKey,
  enterPolicy,
  member,
  next,
  repeat,
  rows,
  storedPolicy,
  submit,
} from './keys';
import { alertWith, hold } from './policy-faults';

const denied = { code: 'AccessDeniedException' };
const encrypt = ({ client }: Pick<User, 'client'>, KeyId: string) =>
  client.kms('Encrypt', { KeyId, Plaintext: btoa('card') });
const tagsOf = async ({ client }: User, KeyId: string) =>
  (await client.kms<{ Tags: Tag[] }>('ListResourceTags', { KeyId })).Tags;

/** Creates the application courier, which may encrypt with any key that leaves the decision to IAM. */
async function createCourier(cluster: Cluster, { admin, id }: Account) {
  const courier = await cluster.createUser(admin.client, 'courier', ['kms:Encrypt']);
  await admin.client.query('iam', 'UpdateUser', { UserName: 'courier', NewPath: '/kmsd-app/' });
  return { ...courier, arn: `arn:aws:iam::${id}:user/kmsd-app/courier` };
}

async function reviewPolicy(page: Page, ...statements: object[]): Promise<void> {
  await enterPolicy(page, policy(...statements));
  await button(page, 'Review changes').click();
}

test('a Deny by an ARN with the wrong path is refused, and the right one names its caller', async ({
  page,
  account,
  cluster,
}) => {
  const courier = await createCourier(cluster, account);
  const { KeyId } = await createKey(account.admin, 'payments');
  const denying = (...arns: string[]) => ({
    ...allow('Stop', '*', 'kms:Encrypt', { ArnEquals: { 'aws:PrincipalArn': arns } }),
    Effect: 'Deny',
  });
  const users = `arn:aws:iam::${account.id}:user/`;
  await signIn(page, account.admin, `/keys/${KeyId}/policy`);
  await reviewPolicy(page, allowAccount(account), denying(`${users}courier`));
  await expect(alertWith(page, 'The policy was not saved')).toContainText(courier.arn);

  await reviewPolicy(page, allowAccount(account), denying(courier.arn, `${users}later`));
  await expect(rows(page, 'Who gains and who loses access?')).toHaveText([/anyone/, /Losesapp courierEncrypt$/]);
  await expect(page.getByText(/user\/later" has no effect/)).toBeVisible();
  await button(page, 'Save policy').click();
  await expect(page.getByText('The key policy of payments is saved.').first()).toBeVisible();
  await expect(encrypt(courier, KeyId)).rejects.toMatchObject(denied);
});

test('deleting an alias warns only if it is the last name', async ({ page, account }) => {
  const { client } = account.admin;
  const { KeyId } = await createKey(account.admin, 'customer');
  await client.kms('CreateAlias', { AliasName: 'alias/spare', TargetKeyId: KeyId });
  await signIn(page, account.admin, `/keys/${KeyId}?tab=names`);
  const dialog = page.getByRole('dialog');
  await button(page, 'Delete alias/spare').click();
  await expect(dialog).toContainText('The key stays.');
  await expect(dialog).not.toContainText('last name');
  await submit(page, 'Delete alias');
  await expect(rows(page, 'Aliases')).toHaveCount(1);
  await button(page, 'Delete alias/customer').click();
  await expect(dialog).toContainText("This is the key's last name");
  await submit(page, 'Delete alias');
  expect(await client.kms('ListAliases', { KeyId })).toMatchObject({ Aliases: [] });
});

test("editing a key's tags names those who lose access", async ({ page, account, cluster }) => {
  const { admin } = account;
  await cluster.kmsd(admin, 'team', 'create', 'pay', '--own', 'pay/');
  const ann = await member(cluster, account, 'ann', 'pay');
  const Tags = [
    { TagKey: 'kmsd:prefix', TagValue: 'pay/' },
    { TagKey: 'note', TagValue: 'old' },
  ];
  const { KeyId } = await createKey(admin, 'nameless', { Tags });
  await encrypt(ann, KeyId);
  await signIn(page, admin, `/keys/${KeyId}?tab=names`);
  await expect(page.getByText('No name of the key shows that team pay owns it.')).toBeVisible();
  await expect.soft(page.getByText('--remove-tag')).toHaveCount(0);

  const dialog = page.getByRole('dialog');
  await button(page, 'Edit tags').click();
  await button(dialog, 'Remove tag note').click();
  await expect(button(dialog, 'Save')).toBeEnabled();
  await expect(dialog.getByRole('group', { name: /lose.? access/i })).toHaveCount(0);
  await button(dialog, 'Remove tag kmsd:prefix').click();
  const losers = dialog.getByRole('group', { name: 'Loses access' });
  await expect(losers).toContainText('ann');
  await expect(losers).not.toContainText('administrator');
  await submit(page, 'Save');
  await expect(encrypt(ann, KeyId)).rejects.toMatchObject(denied);
});

test('the owner of a new key follows the name that was saved', async ({ page, account }) => {
  const { admin } = account;
  await signIn(page, admin, '/keys/create');
  await next(page, 'Name the key');
  await page.getByLabel('Alias').fill('prod/pay/x');
  await next(page, 'Choose who has access');
  await next(page, 'Review and create');
  await createKey(admin, 'prod/pay/x');
  await button(page, 'Create key').click();
  await expect(page.getByText('The key has no alias yet')).toBeVisible();
  await page.getByLabel('Alias').fill('prod/web/x');
  await button(page, 'Finish setup').click();
  await expect(page.getByRole('heading', { level: 1, name: 'prod/web/x' })).toBeVisible();
  const { KeyId } = await describeKey(admin, 'alias/prod/web/x');
  expect(await tagsOf(admin, KeyId)).toEqual([{ TagKey: 'kmsd:prefix', TagValue: 'prod/web/' }]);
});

test('nobody is said to have the use of a key or secret that does not work', async ({ page, account }) => {
  const { admin } = account;
  const { KeyId } = await createKey(admin, 'payments');
  await onSecret(account, 'CreateSecret', { SecretString: 'first', KmsKeyId: KeyId });
  await admin.client.kms('ScheduleKeyDeletion', { KeyId });
  await expect(onSecret(account, 'GetSecretValue')).rejects.toThrow();
  async function expectObstacle(noun: string, obstacle: string) {
    await expect(rows(page, `Who can use this ${noun}`)).toContainText([/Not now/, /Not now/]);
    await button(page, 'Why? administrator').click();
    await expect(page.getByRole('dialog')).toContainText(`is allowed, but fails while ${obstacle}`);
    await submit(page, 'Done');
  }
  await signIn(page, admin, '/secrets/shop?tab=access');
  await expectObstacle('secret', "the key's state is PendingDeletion");
  await visit(page, `/keys/${KeyId}?tab=access`);
  await expectObstacle('key', "the key's state is PendingDeletion");

  await button(page, 'Cancel deletion').click();
  await submit(page, 'Keep key');
  await expect(page.getByText("Every such call fails while the key's state is Disabled.")).toBeVisible();
  await button(page, 'Enable').click();
  await submit(page, 'Enable key');
  await expect(rows(page, 'Who can use this key')).toContainText([/Always/, /Always/]);
  await onSecret(account, 'DeleteSecret');
  await visit(page, '/secrets/shop?tab=access');
  await expectObstacle('secret', 'the secret is scheduled for deletion');
});

test('a slow reload does not show the state from before a change', async ({ page, account }) => {
  const { KeyId } = await createKey(account.admin, 'payments');
  await signIn(page, account.admin, `/keys/${KeyId}?tab=names`);
  await button(page, 'Disable').click();
  await expect(button(page, 'Disable key')).toBeEnabled();
  const reload = await hold(page, 'DescribeKey');
  await submit(page, 'Disable key');
  await reload.reached;
  await expect(page.getByText('The key payments is disabled.').first()).toBeVisible();
  await expect(page.getByText('Enabled', { exact: true })).toHaveCount(0);
  await expect(button(page, 'Disable')).toBeDisabled();
  reload.release();
  await expect(page.getByText('Disabled', { exact: true })).toBeVisible();
  await expect(button(page, 'Enable')).toBeEnabled();
});

test('the replay does not count calls that failed anyway as refused', async ({ page, account }) => {
  const { admin } = account;
  const app = await account.createUser('app');
  const { KeyId } = await createKey(admin, 'payments');
  const call = { KeyId, Plaintext: btoa('card') };
  await repeat(2, app.client, 'Encrypt', call);
  await admin.client.kms('PutKeyPolicy', {
    KeyId,
    Policy: policy(allowAccount(account), allow('App', app.arn, 'kms:Encrypt')),
  });
  await admin.client.kms('DisableKey', { KeyId });
  await repeat(2, app.client, 'Encrypt', call);
  await admin.client.kms('EnableKey', { KeyId });
  await encrypt(app, KeyId);
  const recorded = () => admin.client.admin(ReplayKeyPolicy, { keyId: KeyId, policy: policy(allowAccount(account)) });
  await expect.poll(async () => (await recorded()).calls, { intervals: [1000] }).toBeGreaterThanOrEqual(9);
  await signIn(page, admin, `/keys/${KeyId}/policy`);
  await reviewPolicy(page, allowAccount(account));
  await expect(page.getByRole('group', { name: 'Would be refused' })).toHaveText(/refused1call by 1 caller/);
});

test('two statements that two editors append are both kept', async ({ page, account }) => {
  const { admin } = account;
  const root = allowAccount(account);
  const { KeyId } = await createKey(admin, 'payments', { Policy: policy(root) });
  await signIn(page, admin, `/keys/${KeyId}/policy`);
  await enterPolicy(page, policy(root, allow('Mine', admin.arn, 'kms:Encrypt')));
  await admin.client.kms('PutKeyPolicy', { KeyId, Policy: policy(root, allow('Theirs', admin.arn, 'kms:Decrypt')) });
  await button(page, 'Review changes').click();
  await expect(button(page, 'Keep both changes')).toBeVisible();
  for (const name of ['Keep both changes', 'Review changes', 'Save policy']) await button(page, name).click();
  await expect(page.getByText('The key policy of payments is saved.').first()).toBeVisible();
  expect((await storedPolicy(admin, KeyId)).Statement.map(({ Sid }) => Sid)).toEqual([root.Sid, 'Theirs', 'Mine']);
});

test('a replica does not get an outdated description', async ({ page, account }) => {
  const { client } = account.admin;
  const { KeyId } = await createKey(account.admin, 'payments', { MultiRegion: true, Description: 'old' });
  await signIn(page, account.admin, `/keys/${KeyId}?tab=regions`);
  await button(page, 'Add replica').click();
  await choose(page, /Region of the replica/, 'eu-west-1');
  await client.kms('UpdateKeyDescription', { KeyId, Description: 'new' });
  await button(page, 'Add').click();
  await expect(alertWith(page, 'Somebody else has changed the description')).toBeVisible();
  await submit(page, 'Add');
  expect(await client.kms('DescribeKey', { KeyId }, { region: 'eu-west-1' })).toMatchObject({
    KeyMetadata: { Description: 'new' },
  });
});

test('typed tags lose the spaces around them, and stored ones do not', async ({ page, account }) => {
  const stored = { TagKey: 'old ', TagValue: 'kept ' };
  const { KeyId } = await createKey(account.admin, 'payments', { Tags: [stored] });
  await signIn(page, account.admin, `/keys/${KeyId}?tab=names`);
  await button(page, 'Edit tags').click();
  await button(page, 'Add tag').click();
  await page.getByRole('textbox', { name: 'Tag name' }).last().fill('team ');
  await page.getByLabel('Tag value').last().fill(' pay ');
  await submit(page, 'Save');
  expect(await tagsOf(account.admin, KeyId)).toEqual([stored, { TagKey: 'team', TagValue: 'pay' }]);
});

test('a search shows the alias that it found, and dialogs explain names that cannot work', async ({
  page,
  account,
}) => {
  const { client } = account.admin;
  const { KeyId } = await createKey(account.admin, 'cards');
  await client.kms('CreateAlias', { AliasName: 'alias/payments', TargetKeyId: KeyId });
  await client.json('ssm', 'PutParameter', { Name: 'shop', Type: 'SecureString', Value: 'first' });
  await signIn(page, account.admin, '/keys?search=Pay');
  await page.getByRole('link', { name: 'payments', exact: true }).click();
  const dialog = page.getByRole('dialog');
  await page.getByRole('tab', { name: 'Aliases and tags' }).click();
  await button(page, 'Move alias/cards').click();
  await dialog.getByRole('combobox', { name: 'New key' }).fill('aws/ssm');
  await expect(dialog).toContainText('An alias cannot refer to an AWS managed key.');
  await expect(page.getByRole('option', { name: /alias\/aws\/ssm/ })).toHaveCount(0);
  await page.keyboard.press('Tab');
  await submit(page, 'Cancel');
  await page.getByRole('tab', { name: 'Who can use it' }).click();
  await button(page, 'Share').click();
  await dialog.getByRole('combobox', { name: 'Name or ARN' }).fill('couriér');
  await expect(dialog).toContainText('A name has no spaces, accents');
});
