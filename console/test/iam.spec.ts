import { expect, markup, policy, review, signIn, test, visit } from './harness';

test("a user's page shows its own policies, its groups' and its access keys", async ({ page, account }) => {
  const { client } = account.admin;
  const user = await account.createUser('payments-app', ['kms:Decrypt']);
  const group = { GroupName: 'applications' };
  const condition = { StringEquals: { 'kms:EncryptionContext:app': markup } };
  const PolicyDocument = policy({ Effect: 'Deny', Action: 'kms:Encrypt', Resource: '*', Condition: condition });
  await client.query('iam', 'CreateGroup', group);
  await client.query('iam', 'AddUserToGroup', { ...group, UserName: user.name });
  await client.query('iam', 'PutGroupPolicy', { ...group, PolicyName: 'context', PolicyDocument });

  await signIn(page, account.admin, '/users');
  await expect(page.getByRole('rowheader')).toHaveText(['administrator', 'payments-app']);
  await review(page, 'users');
  await page.getByRole('searchbox', { name: 'Search users' }).fill('pay');
  await expect(page.getByRole('rowheader')).toHaveText(['payments-app']);
  await page.getByRole('link', { name: 'payments-app' }).click();

  await expect(page.getByRole('row', { name: user.accessKeyId })).toContainText('Active');
  await expect(page.getByText('Inline policy of group applications')).toBeVisible();
  await page.getByRole('button', { name: /^context/ }).click();
  await expect(page.getByRole('group', { name: 'Policy context' })).toContainText(markup);
  await review(page, 'user');

  await visit(page, '/users/administrator');
  await expect(page.getByRole('group', { name: 'Policy AdministratorAccess' })).toContainText('"Action": "*"');
});

test("a role's page shows who can assume it", async ({ page, account }) => {
  await signIn(page, account.admin, '/roles');
  await expect(page.getByText('This account has no roles')).toBeVisible();

  const trust = policy({ Effect: 'Allow', Principal: { AWS: account.admin.arn }, Action: 'sts:AssumeRole' });
  const role = { RoleName: 'backup-job', Description: markup, AssumeRolePolicyDocument: trust };
  await account.admin.client.query('iam', 'CreateRole', role);
  await page.getByRole('button', { name: 'Refresh' }).click();
  await expect(page.getByRole('row', { name: 'backup-job' })).toContainText(markup);
  await review(page, 'roles');

  await page.getByRole('link', { name: 'backup-job' }).click();
  await expect(page.getByRole('group', { name: 'Trust policy' })).toContainText(account.admin.arn);
  await expect(page.getByText('No policies')).toBeVisible();
  await review(page, 'role');
});

test('a user with few rights sees what is missing, and no access keys', async ({ page, account }) => {
  const user = await account.createUser('developer', ['iam:GetUser', 'iam:ListUserPolicies']);
  await signIn(page, user, '/users/developer');
  await expect(page.getByText('iam:ListAttachedUserPolicies, iam:ListGroupsForUser')).toBeVisible();
  await expect(page.getByRole('alert')).toContainText('You do not have permission to see this policy');
  await expect(page.getByRole('heading', { name: 'Access keys' })).toBeHidden();
  await expect(page.getByRole('link', { name: 'View calls' })).toBeHidden();
});

test('a list has no links for a user who may not open its entries', async ({ page, account }) => {
  await signIn(page, await account.createUser('key-administrator', ['iam:ListUsers']), '/users');
  const names = page.getByRole('table', { name: 'users' }).getByRole('rowheader');
  await expect(names).toHaveText(['administrator', 'key-administrator']);
  await expect(names.getByRole('link')).toHaveCount(0);
});
