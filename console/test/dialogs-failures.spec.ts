import type { Page } from '@playwright/test';
import type { Tag } from '../src/keys/api';
import { builtIn, expectFailure, onParameter, onSecret, refuse, rotationEnded } from './dialogs';
import { expect, review, signIn, test, visit, type Account } from './harness';
import type { Balancer } from './harness/balancer';
import { button, choose, createKey, describeKey, openAction, rows, submit } from './keys';
import { hold, loseResponse, outlastElection } from './policy-faults';
import { openTab } from './values';

const unknown = 'It is not known whether the change was made';

/** Opens a dialog and fills it in. Then come its button, its write, and the message after success. */
type Step = [open: () => Promise<unknown>, submit: string, operation: string, done: string];

/** PutParameter has no request token, so the console asks whether a new version may be replaced. */
async function acceptOwnVersion(page: Page): Promise<void> {
  await expectFailure(page, 'Store value', 'It is your attempt that got no answer, or');
  await page.getByLabel('Store my value even if').check();
}

/** Submits each dialog three times: the write is refused, then its response is lost, and then it succeeds. */
async function failEach(page: Page, balancer: Balancer, steps: Step[]): Promise<void> {
  for (const [open, name, operation, done] of steps) {
    await test.step(operation, async () => {
      await open();
      await refuse(page, operation);
      await expectFailure(page, name, /The change failed.*It is refused/);
      await page.unrouteAll();
      await loseResponse(page, balancer, operation);
      await expectFailure(page, name, unknown);
      if (operation === 'PutParameter') await acceptOwnVersion(page);
      await submit(page, name);
      await page.unrouteAll();
      await expect(page.getByText(done).first()).toBeVisible();
    });
  }
}

/** Returns a function that clicks a button or an item of the menu Actions, and fills in fields by their labels. */
function opener(page: Page) {
  return (path: string, fields: Record<string, string | true> = {}) =>
    async () => {
      const [tab, name = ''] = path.includes(' > ') ? path.split(' > ') : [undefined, path];
      if (tab && tab !== 'Actions') await openTab(page, tab);
      await (tab === 'Actions' ? openAction(page, name) : button(page, name).click());
      for (const [label, value] of Object.entries(fields)) {
        const field = page.getByRole('dialog').getByLabel(label).first();
        await (value === true ? field.check() : field.fill(value));
      }
    };
}

test("a key's dialogs tell a refusal from a lost response, and accept their own attempt", async ({
  page,
  balancer,
  account,
}) => {
  const Tags = [{ TagKey: 'team', TagValue: 'web' }];
  const { KeyId } = await createKey(account.admin, 'shop', { MultiRegion: true, Tags });
  await createKey(account.admin, 'next');
  const { arn } = await account.createUser('reader');
  await account.admin.client.kms('CreateGrant', { KeyId, Name: 'job', GranteePrincipal: arn, Operations: ['Decrypt'] });
  await account.admin.client.kms('CreateAlias', { AliasName: 'alias/tools', TargetKeyId: KeyId });
  await signIn(page, account.admin, `/keys/${KeyId}`);
  const open = opener(page);
  const move = async () => {
    await open('Move alias/tools', { 'New key': 'next' })();
    await page.getByRole('option', { name: /^alias\/next/ }).click();
  };
  const replicate = async () => {
    await open('Regions > Add replica')();
    await choose(page, /Region of the replica/, 'eu-west-1');
  };
  const share = async () => {
    await open('Who can use it > Share', { 'Name or ARN': arn })();
    await page.keyboard.press('Tab');
    await choose(page, /^Share with/, 'User');
  };
  const revoke = async () => {
    await openTab(page, 'Grants');
    await page.getByRole('button', { name: /^Revoke/ }).click();
  };
  await failEach(page, balancer, [
    [open('Actions > Edit description', { Description: 'new' }), 'Save', 'UpdateKeyDescription', 'of shop is saved'],
    [open('Aliases and tags > Edit tags', { 'Tag value': 'app' }), 'Save', 'TagResource', 'tags of shop are saved'],
    [open('Add alias', { Alias: 'spare' }), 'Add', 'CreateAlias', `alias/spare now refers to the key ${KeyId}`],
    [open('Delete alias/spare'), 'Delete alias', 'DeleteAlias', 'alias/spare is deleted'],
    [move, 'Move alias', 'UpdateAlias', `Keep the key ${KeyId}`],
    [open('Rotation > Rotate automatically'), 'Save', 'EnableKeyRotation', 'shop rotates every 365 days'],
    [open('Turn off'), 'Turn off', 'DisableKeyRotation', 'rotation of shop is off'],
    [open('Rotate now'), 'Rotate', 'RotateKeyOnDemand', 'rotation of shop has started'],
    [share, 'Share', '/v1/key-shares/change', 'Shares (1)'],
    [open('Remove user reader'), 'Remove', '/v1/key-shares/change', 'No shares'],
    [revoke, 'Revoke', 'RevokeGrant', 'grant job of shop is revoked'],
    [replicate, 'Add', 'ReplicateKey', 'shop has a replica in eu-west-1'],
    [open('Disable'), 'Disable key', 'DisableKey', 'shop is disabled'],
    [open('Enable'), 'Enable key', 'EnableKey', 'shop is enabled'],
    [
      open('Actions > Schedule deletion', { 'I understand': true }),
      'Schedule deletion',
      'ScheduleKeyDeletion',
      'shop is scheduled',
    ],
    [open('Cancel deletion'), 'Keep key', 'CancelKeyDeletion', 'deletion of shop is canceled'],
  ]);
  const { Rotations } = await account.admin.client.kms<{ Rotations: [] }>('ListKeyRotations', { KeyId });
  expect(Rotations).toHaveLength(1);
});

test('so do those of secrets and parameters', async ({ page, balancer, account }) => {
  const { VersionId } = await onSecret<{ VersionId: string }>(account, 'CreateSecret', { SecretString: 'first' });
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'SecureString' });
  await signIn(page, account.admin, '/secrets/shop');
  const open = opener(page);
  const rotate = () => rotationEnded(account).then(open('Rotate now'));
  await failEach(page, balancer, [
    [open('Store a new value', { 'New value': 'second' }), 'Store value', 'PutSecretValue', 'value of shop is stored.'],
    [
      open(`Versions > Make current: version ${VersionId}`),
      'Make current',
      'UpdateSecretVersionStage',
      'of shop is current',
    ],
    [open('Actions > Edit description and key', { Description: 'new' }), 'Save', 'UpdateSecret', 'shop is saved'],
    [
      open('Rotation > Set up rotation', { Function: builtIn(account) }),
      'Save',
      'RotateSecret',
      'rotation of shop is saved',
    ],
    [rotate, 'Rotate now', 'RotateSecret', 'rotation of shop has started'],
    [open('Turn off rotation'), 'Turn off rotation', 'CancelRotateSecret', 'rotation of shop is off'],
    [open('Actions > Delete'), 'Delete secret', 'DeleteSecret', 'shop is scheduled for deletion'],
    [open('Restore'), 'Restore secret', 'RestoreSecret', 'shop is restored'],
  ]);
  await visit(page, '/parameters/shop');
  await expect(page.getByText('SecureString')).toBeVisible();
  const fields = { 'New value': 'second', Description: 'new' };
  const remove = () =>
    expect(page.getByText('new', { exact: true }))
      .toBeVisible()
      .then(open('Actions > Delete', { 'To confirm': 'shop' }));
  await failEach(page, balancer, [
    [open('Store a new value', fields), 'Store value', 'PutParameter', 'value of shop is stored.'],
    [remove, 'Delete parameter', 'DeleteParameter', 'shop is deleted'],
  ]);
});

async function editTags(page: Page, { admin }: Account, Tags: Tag[]) {
  const { KeyId } = await createKey(admin, 'shop', { Tags });
  await signIn(page, admin, `/keys/${KeyId}`);
  await opener(page)('Aliases and tags > Edit tags')();
  const stored = async () =>
    (await admin.client.kms<{ Tags: Tag[] }>('ListResourceTags', { KeyId })).Tags.map(({ TagKey }) => TagKey);
  return { name: page.getByRole('textbox', { name: 'Tag name' }).first(), stored };
}

test('a tag is checked first, and added before the old one is removed', async ({ page, account }) => {
  const { name, stored } = await editTags(page, account, [{ TagKey: 'team', TagValue: 'web' }]);
  for (const invalid of ['team (owner)', 'AWS:team', 'x'.repeat(129)]) {
    await name.fill(invalid);
    await expect(button(page, 'Save')).toBeDisabled();
  }
  await name.fill('équipe');
  await page.getByRole('textbox', { name: 'Tag value' }).fill('payments, web');
  await expect(page.getByRole('dialog')).toContainText('Use only letters, digits, spaces');
  await page.getByRole('textbox', { name: 'Tag value' }).fill('web');
  await refuse(page, 'TagResource');
  await expectFailure(page, 'Save', 'The change failed');
  expect(await stored()).toEqual(['team']);

  await page.unrouteAll();
  await refuse(page, 'UntagResource');
  await expectFailure(page, 'Save', /only in part.*TagResource succeeded. UntagResource failed/);
  await review(page, 'tags-in-part');
  expect(await stored()).toEqual(['team', 'équipe']);
  await page.unrouteAll();
  await name.fill('team');
  await submit(page, 'Save');
  expect(await stored()).toEqual(['team']);
});

test('a tag can be renamed at the quota', async ({ page, account }) => {
  const tags = Array.from({ length: 50 }, (_, index) => ({ TagKey: `tag${index}`, TagValue: '' }));
  const { name, stored } = await editTags(page, account, tags);
  await name.fill('renamed');
  await submit(page, 'Save');
  expect(await stored()).toEqual(expect.arrayContaining(['renamed', 'tag1']));
  expect(await stored()).toHaveLength(50);
});

test('Cancel works until the write is sent, and its outcome is reported after Back', async ({
  page,
  balancer,
  account,
}) => {
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  await signIn(page, account.admin, '/secrets');
  await page.getByRole('link', { name: 'shop', exact: true }).click();
  await opener(page)('Store a new value', { 'New value': 'canceled' })();
  const check = await hold(page, 'DescribeSecret');
  await button(page, 'Store value').click();
  await check.reached;
  await submit(page, 'Cancel');
  check.release();

  await opener(page)('Store a new value', { 'New value': 'second' })();
  await page.goBack();
  await button(page, 'Stay').click();
  await expect(page.getByLabel('New value', { exact: true })).toHaveValue('second');
  await loseResponse(page, balancer, 'PutSecretValue');
  const write = await hold(page, 'PutSecretValue');
  await button(page, 'Store value').click();
  await expect(button(page, 'Cancel')).toBeDisabled();
  await page.goBack();
  await button(page, 'Leave').click();
  await expect(rows(page, 'Secrets')).toHaveCount(1);
  write.release();
  await expect(page.getByText(`Store a new value of shop: ${unknown}`).first()).toBeVisible();
  const { Versions } = await onSecret<{ Versions: [] }>(account, 'ListSecretVersionIds', { IncludeDeprecated: true });
  expect(Versions).toHaveLength(2);
});

test('a value can be corrected after a lost response', async ({ page, balancer, account }) => {
  await onSecret(account, 'CreateSecret', { SecretString: 'first' });
  await onParameter(account, 'PutParameter', { Value: 'first', Type: 'String' });
  for (const [list, operation] of Object.entries({ secrets: 'PutSecretValue', parameters: 'PutParameter' })) {
    await signIn(page, account.admin, `/${list}/shop`);
    await opener(page)('Store a new value', { 'New value': 'second' })();
    await loseResponse(page, balancer, operation);
    await expectFailure(page, 'Store value', unknown);
    await page.getByLabel('New value', { exact: true }).fill('third');
    if (list === 'parameters') await acceptOwnVersion(page);
    await submit(page, 'Store value');
    await expect(page.getByText('The new value of shop is stored.').first()).toBeVisible();
  }
  expect(await onSecret(account, 'GetSecretValue')).toMatchObject({ SecretString: 'third' });
  expect(await onParameter(account, 'GetParameter')).toMatchObject({ Parameter: { Value: 'third' } });
});

test('a creation page keeps its draft, and does not call a lost response a failure', async ({
  page,
  balancer,
  account,
}) => {
  for (const [noun, operation] of Object.entries({ secret: 'CreateSecret', parameter: 'PutParameter' })) {
    await signIn(page, account.admin, `/${noun}s`);
    await page
      .getByRole('link', { name: `Create ${noun}` })
      .first()
      .click();
    await page.getByLabel('Name', { exact: true }).fill('shop');
    await page.getByLabel('Value', { exact: true }).fill('draft');
    await page.goBack();
    await button(page, 'Stay').click();
    await loseResponse(page, balancer, operation);
    await button(page, `Create ${noun}`).click();
    await expect(page.getByRole('alert')).toContainText(unknown);
    await page.getByLabel('Value', { exact: true }).fill('corrected');
    await button(page, `Create ${noun}`).click();
    await expect(page.getByRole('alert')).toContainText(`It is not known whether your ${noun} was created`);
    await button(page, 'Cancel').click();
    await expect(page.getByRole('link', { name: 'shop', exact: true })).toBeVisible();
  }
});

test('a change outlasts the node that serves the browser', async ({ page, account, cluster }) => {
  const { KeyId } = await createKey(account.admin, 'shop');
  await signIn(page, account.admin, `/keys/${KeyId}`);
  await opener(page)('Actions > Edit description', { Description: 'new' })();
  const write = await hold(page, 'UpdateKeyDescription');
  await button(page, 'Save').click();
  await expect(button(page, 'Cancel')).toBeDisabled();
  await cluster.killLeader();
  write.release();
  await outlastElection(page, 'Save', 'The description of shop is saved.');
  expect(await describeKey(account.admin, KeyId)).toMatchObject({ Description: 'new' });
});
