import { expect, markup, policy, review, signIn, test, visit } from './harness';
import {
  allow,
  allowAccount,
  button,
  choose,
  createKey,
  createRole,
  enterPolicy,
  pickPrincipal,
  repeat,
  rows,
  runInShell,
  shownCommand,
  storedPolicy,
  submit,
} from './keys';

const indented = (...statements: object[]) => JSON.stringify(JSON.parse(policy(...statements)), null, 2);
const forCheckout = { StringEquals: { 'kms:EncryptionContext:app': 'checkout' } };

test('the console says who can use a key, and why', async ({ page, account, cluster }) => {
  const app = await createRole(cluster, account, 'payments-app');
  const job = await createRole(cluster, account, 'backup-job');
  const reports = await createRole(cluster, account, 'reports-app');
  const partner = await cluster.createAccount();
  const Policy = policy(
    allowAccount(account),
    allow('Checkout', app.arn, ['kms:Encrypt', 'kms:Decrypt'], forCheckout),
    allow('Partner', partner.id, 'kms:Decrypt', { StringNotEquals: { 'kms:EncryptionContext:note': markup } }),
    { ...allow('Reports never decrypt', reports.arn, 'kms:Decrypt'), Effect: 'Deny' },
  );
  const { KeyId } = await createKey(account.admin, 'payments', { Policy });
  await account.admin.client.kms('CreateGrant', {
    KeyId,
    Name: 'nightly',
    GranteePrincipal: job.arn,
    Operations: ['Decrypt'],
  });

  await signIn(page, account.admin, `/keys/${KeyId}?tab=access`);
  const row = (text: string) =>
    rows(page, 'Who can use this key').filter({ has: page.getByRole('rowheader', { name: text }) });
  await expect(row('payments-app')).toContainText(/Depends on.*encryptioncontext:app.*“Checkout” in the key policy/i);
  await expect(row('administrator')).toContainText(/Always.*AdministratorAccess of user administrator/);
  await expect(row('backup-job')).toContainText('grant');
  await expect(row('reports-app')).toHaveCount(0);
  await review(page, 'key-access');

  const dialog = page.getByRole('dialog');
  await button(page, 'Why? payments-app').click();
  await dialog.getByLabel('kms:encryptioncontext:app').fill('checkout');
  await button(dialog, 'Evaluate again').click();
  await expect(dialog.getByText('kms:Decrypt is allowed')).toBeVisible();
  await expect(dialog.getByRole('group', { name: 'Deciding statement' })).toContainText('"Sid": "Checkout"');
  await review(page, 'key-access-why');
  await submit(page, 'Done');

  await button(page, 'Why? backup-job').click();
  await expect(dialog).toContainText(/allowed by a grant.*nightly/);
  await submit(page, 'Done');
  await button(page, `Why? Account ${partner.id}`).click();
  await expect(dialog.getByRole('group', { name: 'Deciding statement' })).toContainText('"Sid": "Partner"');
  await submit(page, 'Done');
  await pickPrincipal(page, 'Is someone missing?', 'reports-app');
  await expect(dialog.getByText('It is denied by “Reports never decrypt” in the key policy.')).toBeVisible();
  await submit(page, 'Done');
  await choose(page, /^Action Decrypt/, /^Disable the key/);
  await expect(rows(page, 'Who can use this key')).toHaveCount(2);

  await page.getByRole('tab', { name: 'Policy' }).click();
  await expect(rows(page, 'Statements').nth(2)).toContainText(markup);
  await review(page, 'key-policy');
});

test('the editor marks errors where they are', async ({ page, account, cluster }) => {
  const { admin } = account;
  await createRole(cluster, account, 'auditor');
  const { KeyId } = await createKey(admin, 'payments');
  await signIn(page, admin, `/keys/${KeyId}?tab=policy`);
  await page.getByRole('link', { name: 'Edit policy' }).click();
  const editor = page.getByRole('textbox', { name: 'Key policy' });
  const problems = page.getByRole('status', { name: 'Problems' });
  const valid = indented({ ...allowAccount(account), Sid: `é ${markup}` });

  await enterPolicy(page, valid.replace('"Allow",', '"Allow"'));
  await expect(problems).toContainText('Line 7, column 7: A comma is missing before this.');
  await enterPolicy(page, valid.replace('"Allow"', '"Permit"'));
  await expect(problems).toContainText(/Line 6.*Statement\[0\]\.Effect/);
  await expect(editor.locator('.cm-lintRange-error')).toHaveText('"Effect"');
  await button(page, 'Review changes').click();
  await expect(page.getByText('Correct the errors in the policy first.').first()).toBeVisible();
  await review(page, 'policy-error');

  await problems.getByRole('button', { name: /^Line 6/ }).press('Enter');
  await expect(editor).toBeFocused();
  await page.keyboard.press('Tab');
  await expect(editor).not.toBeFocused();
  await enterPolicy(page, valid.replace('kms:*', 'kms:Describe*'));
  await expect(problems).toContainText('Keep a statement that allows you kms:PutKeyPolicy.');
  await enterPolicy(page, valid.replace('"kms:*"', '["kms:*", "kms:Decrpt"]'));
  await expect(problems).toContainText(/Warning.*Did you mean kms:Decrypt/);

  await enterPolicy(page, valid);
  await button(page, 'Add statement').click();
  await pickPrincipal(page, 'Who', 'auditor');
  await page.getByRole('radio', { name: 'Allow audit' }).check();
  await review(page, 'policy-add-statement');
  await submit(page, 'Add to draft');
  await button(page, 'Review changes').click();
  await expect(page.getByRole('list', { name: 'Your changes' })).toContainText('"Sid": "Allow audit"');
  await runInShell(cluster, admin, await shownCommand(page));
  expect((await storedPolicy(admin, KeyId)).Statement.map(({ Sid }) => Sid)).toEqual([`é ${markup}`, 'Allow audit']);
});

test('the replay shows whom a new policy would refuse or let in', async ({ page, account, cluster }) => {
  const { admin } = account;
  const app = await createRole(cluster, account, 'payments-app');
  const job = await createRole(cluster, account, 'backup-job');
  const reports = await createRole(cluster, account, 'reports-app');
  const use = ['kms:Decrypt', 'kms:GenerateDataKey'];
  const Policy = policy(allowAccount(account), allow('Payments', app.arn, use), allow('Backups', job.arn, use));
  const { KeyId } = await createKey(admin, 'payments', { Policy });
  const EncryptionContext = { app: 'checkout' };
  const generate = { KeyId, KeySpec: 'AES_256', EncryptionContext };
  const { CiphertextBlob } = await app.client.kms<{ CiphertextBlob: string }>('GenerateDataKey', generate);
  const decrypt = { KeyId, CiphertextBlob, EncryptionContext };
  await repeat(84, app.client, 'Decrypt', decrypt);
  await repeat(23, app.client, 'GenerateDataKey', { ...generate, EncryptionContext: { app: 'refunds' } });
  await repeat(6, job.client, 'Decrypt', decrypt);
  await repeat(1, reports.client, 'Decrypt', decrypt);

  await signIn(page, admin, `/keys/${KeyId}/policy`);
  const statements = [
    allowAccount(account),
    allow('Payments', app.arn, use, forCheckout),
    allow('Backups', job.arn, use, { StringEquals: { 'aws:PrincipalTag/team': 'storage' } }),
    allow('Reports', reports.arn, 'kms:Decrypt'),
  ];
  await enterPolicy(page, indented(...statements));
  await button(page, 'Review changes').click();
  const affected = [
    /Would be refused.*payments-app.*kms:GenerateDataKey23.*No longer allowed by “Payments”/,
    /Would be allowed.*reports-app.*kms:Decrypt1.*Allowed by “Reports”/,
    /Cannot tell.*backup-job.*kms:Decrypt6.*The record lacks aws:principaltag\/team/,
  ];
  await expect(rows(page, 'Affected callers')).toHaveText(affected);
  await review(page, 'policy-replay');

  // A busy key's unchecked calls are replayed in pages.
  const unchecked = [{ principal: app.arn, operation: 'Decrypt', checked: 1, calls: 84 }];
  const json = { calls: 1, unchanged: 1, uncheckedCalls: 83, unchecked, incomplete: true };
  await page.route('**/v1/access/policy-replay', (route) =>
    route.request().postData()?.includes('byCaller') ? route.fulfill({ json }) : route.continue(),
  );
  await button(page, '7 days').click();
  await expect(rows(page, 'Unchecked callers')).toHaveText([/payments-app.*Decrypt1 of 84/]);
  await expect(page.getByText('Calls may be missing')).toBeVisible();
  await button(page, 'Check every call').click();
  await expect(rows(page, 'Affected callers')).toHaveText(affected);

  // The draft survives a look at another page.
  await visit(page, '/keys');
  await submit(page, 'Leave');
  await expect(rows(page, 'Keys').getByRole('link')).toHaveCount(1);
  await page.goBack();
  await button(page, 'Review changes').click();
  await button(page, 'Save policy').click();
  await expect(rows(page, 'Statements')).toHaveCount(4);
  await reports.client.kms('Decrypt', decrypt);
});

test('the editor notices that someone else has changed the policy', async ({ page, account }) => {
  const { admin } = account;
  const editor = await account.createUser('key-administrator', [
    'kms:DescribeKey',
    'kms:GetKeyPolicy',
    'kms:PutKeyPolicy',
  ]);
  const root = allowAccount(account);
  const first = allow('First', admin.arn, 'kms:Encrypt');
  const last = allow('Last', editor.arn, 'kms:Encrypt');
  const { KeyId } = await createKey(admin, 'payments', { Policy: policy(first, root, last) });
  await signIn(page, editor, `/keys/${KeyId}/policy`);
  await enterPolicy(page, indented(first, root, { ...last, Sid: 'Mine' }));
  await button(page, 'Review changes').click();
  await expect(page.getByText('The replay needs cloudtrail:LookupEvents and kms:ListGrants.')).toBeVisible();

  await admin.client.kms('PutKeyPolicy', { KeyId, Policy: policy({ ...first, Sid: 'Theirs' }, root, last) });
  const names = async () => (await storedPolicy(admin, KeyId)).Statement.map(({ Sid }) => Sid);
  await button(page, 'Save policy').click();
  await expect(page.getByRole('list', { name: 'Their changes' })).toContainText('"Sid": "Theirs"');
  expect(await names()).toEqual(['Theirs', root.Sid, 'Last']);
  await review(page, 'policy-conflict');

  await button(page, 'Keep both changes').click();
  await button(page, 'Review changes').click();
  await button(page, 'Save policy').click();
  await expect(page.getByText(`The key policy of ${KeyId} is saved.`).first()).toBeVisible();
  expect(await names()).toEqual(['Theirs', root.Sid, 'Mine']);
});
