import type { Page } from '@playwright/test';
import { expect, policy, review, signIn, test, type Account, type User } from './harness';
import {
  allow,
  allowAccount,
  button,
  createKey,
  createRole,
  enterPolicy,
  rows,
  shownCommand,
  storedPolicy,
  submit,
} from './keys';
import { alertWith, failChecks, hold, loseResponse, outlastElection } from './policy-faults';
import { openTab } from './values';

const deny = (Sid: string, Action: string) => ({ ...allow(Sid, '*', Action), Effect: 'Deny' });
const override = (page: Page) => page.getByRole('checkbox', { name: 'Use this policy anyway' });
const sids = async (user: User, keyId: string) => (await storedPolicy(user, keyId)).Statement.map(({ Sid }) => Sid);

async function reviewPolicy(page: Page, ...statements: object[]): Promise<void> {
  await enterPolicy(page, policy(...statements));
  await button(page, 'Review changes').click();
}

test('a new Deny without effect needs an override, and a stored one does not', async ({ page, account }) => {
  const { admin } = account;
  const root = allowAccount(account);
  const typo = deny('Typo', 'kms:Decrpt');
  const { KeyId } = await createKey(admin, 'payments');
  await signIn(page, admin, `/keys/${KeyId}/policy`);
  await reviewPolicy(page, root, typo);
  await expect(alertWith(page, 'The policy was not saved')).toContainText('Line 1: The new Deny has no effect');
  await expect(button(page, 'Save policy')).toHaveCount(0);
  await review(page, 'policy-override');

  await override(page).check();
  await reviewPolicy(page, root, typo, deny('Another', 'kms:Encrpt'));
  await expect(override(page)).not.toBeChecked();
  expect(await sids(admin, KeyId)).toEqual([root.Sid]);
  await reviewPolicy(page, root, typo);
  await override(page).check();
  await button(page, 'Review changes').click();
  expect(await shownCommand(page, 'kmsd command')).toContain(' --allow-no-effect ');
  await button(page, 'Save policy').click();

  await page.getByRole('link', { name: 'Edit policy' }).click();
  await reviewPolicy(page, root, typo, deny('Urgent', 'kms:Decrypt'));
  expect(await shownCommand(page, 'kmsd command')).not.toContain('--allow-no-effect');
  await button(page, 'Save policy').click();
  await expect(rows(page, 'Statements')).toHaveCount(3);
  expect(await sids(admin, KeyId)).toEqual([root.Sid, 'Typo', 'Urgent']);
});

test('the review names people, and the Region to which a loss is limited', async ({ page, account, cluster }) => {
  const { admin } = account;
  await account.createUser('ann', ['kms:Decrypt']);
  await account.createUser('bob', ['kms:Encrypt']);
  const app = await createRole(cluster, account, 'payments-app');
  const { KeyId } = await createKey(admin, 'payments', { MultiRegion: true });
  await admin.client.kms('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
  await signIn(page, admin, `/keys/${KeyId}/policy`);
  const narrowed = { ...allowAccount(account), Action: undefined, NotAction: 'kms:Decrypt' };
  await reviewPolicy(page, narrowed, { ...allow('Stop', app.arn, 'kms:Encrypt'), Effect: 'Deny' });
  await expect(rows(page, 'Who gains and who loses access?')).toHaveText([
    /payments-appEncrypt in us-east-1 \(now denied\)/,
    /this account.*Decrypt in us-east-1/,
    /user administratorDecrypt in us-east-1/,
    /user annDecrypt in us-east-1/,
  ]);
  await expect(page.getByText('The same key in eu-west-1 has its own policy')).toBeVisible();
});

test('the editor reports a refusal, and accepts its own attempt after a lost response', async ({
  page,
  account,
  balancer,
}) => {
  const { admin } = account;
  const root = allowAccount(account);
  const { KeyId } = await createKey(admin, 'payments');
  await signIn(page, admin, `/keys/${KeyId}/policy`);
  await reviewPolicy(page, root, allow('First', account.id, 'kms:Encrypt'));
  await expect(button(page, 'Save policy')).toBeVisible();
  const bar = { UserName: admin.name, PolicyName: 'bar' };
  const PolicyDocument = policy({ Effect: 'Deny', Action: 'kms:PutKeyPolicy', Resource: '*' });
  await admin.client.query('iam', 'PutUserPolicy', { ...bar, PolicyDocument });
  await button(page, 'Save policy').click();
  await expect(alertWith(page, 'The policy was not saved')).toBeVisible();
  expect(await sids(admin, KeyId)).toEqual([root.Sid]);

  await admin.client.query('iam', 'DeleteUserPolicy', bar);
  await loseResponse(page, balancer, 'PutKeyPolicy');
  await button(page, 'Save policy').click();
  await expect(alertWith(page, 'It is not known whether the change was made')).toBeVisible();
  expect(await sids(admin, KeyId)).toEqual([root.Sid, 'First']);
  await button(page, 'Back to the editor').click();
  await reviewPolicy(page, root, allow('Second', account.id, 'kms:Encrypt'));
  await button(page, 'Save policy').click();
  await expect(page.getByText('The key policy of payments is saved.').first()).toBeVisible();
  expect(await sids(admin, KeyId)).toEqual([root.Sid, 'Second']);
});

test('the editor asks before Back, and Cancel works until the write is sent', async ({ page, account, balancer }) => {
  const { admin } = account;
  const statements = [allowAccount(account), allow('Mine', admin.arn, 'kms:Encrypt')];
  const { KeyId } = await createKey(admin, 'payments');
  await signIn(page, admin, `/keys/${KeyId}?tab=policy`);
  await page.getByRole('link', { name: 'Edit policy' }).click();
  await reviewPolicy(page, ...statements);
  await expect(button(page, 'Save policy')).toBeVisible();
  await page.goBack();
  await submit(page, 'Stay');

  const read = await hold(page, 'GetKeyPolicy');
  await button(page, 'Save policy').click();
  await read.reached;
  await button(page, 'Cancel').click();
  await expect(rows(page, 'Statements')).toHaveCount(1);
  read.release();

  await page.getByRole('link', { name: 'Edit policy' }).click();
  await reviewPolicy(page, ...statements);
  const write = await hold(page, 'PutKeyPolicy');
  await button(page, 'Save policy').click();
  await write.reached;
  await expect(button(page, 'Cancel')).toBeDisabled();
  write.release();
  await expect(rows(page, 'Statements')).toHaveCount(2);
  expect(balancer.exchanges.filter(({ operation }) => operation === 'PutKeyPolicy')).toHaveLength(1);
});

test('a policy is saved although its node stops after the review', async ({ page, account, cluster }) => {
  const { admin } = account;
  const root = allowAccount(account);
  const { KeyId } = await createKey(admin, 'payments');
  await signIn(page, admin, `/keys/${KeyId}/policy`);
  await reviewPolicy(page, root, allow('Mine', admin.arn, 'kms:Encrypt'));
  await expect(button(page, 'Save policy')).toBeVisible();
  await cluster.killLeader();
  await button(page, 'Save policy').click();
  await outlastElection(page, 'Save policy', 'The key policy of payments is saved.');
  expect(await sids(admin, KeyId)).toEqual([root.Sid, 'Mine']);
});

test('a failed check does not block a key policy', async ({ page, account }) => {
  const root = allowAccount(account);
  const { KeyId } = await createKey(account.admin, 'payments');
  await signIn(page, account.admin, `/keys/${KeyId}/policy`);
  await failChecks(page);
  await reviewPolicy(page, root, deny('Urgent', 'kms:Decrypt'));
  await expect(page.getByText('The policy could not be checked for mistakes').first()).toBeVisible();
  await button(page, 'Save policy').click();
  await expect(rows(page, 'Statements')).toHaveCount(2);
  expect(await sids(account.admin, KeyId)).toEqual([root.Sid, 'Urgent']);
});

const values = [
  {
    noun: 'secret',
    name: 'db',
    read: 'secretsmanager:GetSecretValue',
    create: ({ client }: User) => client.json('secretsmanager', 'CreateSecret', { Name: 'db', SecretString: 'x' }),
  },
  {
    noun: 'parameter',
    name: 'db',
    read: 'ssm:GetParameter',
    create: ({ client }: User) =>
      client.json('ssm', 'PutParameter', { Name: 'db', Value: 'x', Type: 'String', Tier: 'Advanced' }),
  },
];

for (const { noun, name, read, create } of values) {
  async function openEditor(page: Page, { admin }: Account): Promise<void> {
    await signIn(page, admin, `/${noun}s`);
    await page.getByRole('link', { name, exact: true }).click();
    await openTab(page, 'Policy');
    await button(page, 'Edit policy').click();
  }

  const enter = (page: Page, ...statements: object[]) => page.getByLabel('Policy document').fill(policy(...statements));

  test(`a ${noun}'s template can be saved, but no new Deny without effect`, async ({ page, account }) => {
    await create(account.admin);
    await openEditor(page, account);
    await submit(page, 'Save');
    await expect(rows(page, 'Statements')).toHaveText([/Readers/]);

    const typo = deny('Typo', `${read}z`);
    await button(page, 'Edit policy').click();
    await enter(page, typo);
    await button(page, 'Save').click();
    await expect(alertWith(page, 'The change failed')).toContainText('The new Deny has no effect');
    await override(page).check();
    await submit(page, 'Save');
    await expect(rows(page, 'Statements')).toHaveText([/Typo/]);

    await button(page, 'Edit policy').click();
    await enter(page, typo, deny('Urgent', read));
    await submit(page, 'Save');
    await expect(rows(page, 'Statements')).toHaveText([/Typo/, /Urgent/]);
  });

  test(`a failed check does not block a ${noun}'s policy`, async ({ page, account }) => {
    await create(account.admin);
    await openEditor(page, account);
    await failChecks(page);
    await enter(page, deny('Urgent', read));
    await submit(page, 'Save');
    await expect(page.getByText('is saved. The policy could not be checked for mistakes').first()).toBeVisible();
    await expect(rows(page, 'Statements')).toHaveText([/Urgent/]);
  });

  test(`a ${noun}'s policy survives Back, a lost response and a second tab`, async ({ page, account, balancer }) => {
    await create(account.admin);
    const second = await page.context().newPage();
    await openEditor(page, account);
    await second.goto(page.url());
    await button(second, 'Edit policy').click();

    await enter(page, allow('First', account.id, read));
    await page.goBack();
    await button(page, 'Stay').click();
    await loseResponse(page, balancer, 'PutResourcePolicy');
    await button(page, 'Save').click();
    await expect(alertWith(page, 'It is not known whether the change was made')).toBeVisible();
    await submit(page, 'Save');
    await expect(page.getByText(`The policy of ${name} is saved.`).first()).toBeVisible();

    await enter(second, allow('Second', account.id, read));
    await button(second, 'Save').click();
    await expect(alertWith(second, 'Somebody else has changed the policy')).toBeVisible();
    await button(second, 'Cancel').click();
    await expect(rows(second, 'Statements')).toHaveText([/First/]);
  });
}
