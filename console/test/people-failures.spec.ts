import type { Page } from '@playwright/test';
import { BlockSubject, UnblockSubject } from '../src/api/admin.gen';
import { expect, signIn, skipTime, test, visit, type User } from './harness';
import { button, choose, rows, submit } from './keys';
import { hold } from './policy-faults';

const alert = (page: Page) => page.getByRole('alert').filter({ visible: true });
const iam = ({ client }: User, operation: string, input: object) => client.query('iam', operation, input);
const everything = async (admin: User) => (await iam(admin, 'GetAccountAuthorizationDetails', {})).text();

/** Fails an IAM operation until the page's routes are removed. Without an answer, it also ends the retries. */
async function fail(page: Page, operation: string, how: 'refused' | 'lost' | 'stopped'): Promise<void> {
  await page.route('**', async (route, request) => {
    if (new URLSearchParams(request.postData() ?? '').get('Action') !== operation) return route.fallback();
    if (how === 'refused')
      return route.fulfill({ status: 403, json: { __type: 'AccessDenied', message: 'It is refused.' } });
    if (how === 'lost') await route.fetch();
    await skipTime(page, 31_000);
    return route.fulfill({ status: 502, body: 'Bad Gateway' });
  });
}

async function reviewAuditor(page: Page, admin: User, name: string): Promise<void> {
  await signIn(page, admin, '/users');
  await page.getByRole('link', { name: 'Add a person' }).click();
  await page.getByLabel('Name', { exact: true }).fill(name);
  await choose(page, /^Rights in the whole account/, 'Auditor');
  await button(page, 'Review').click();
  await expect(button(page, 'Create user')).toBeVisible();
}

test('a creation says how far it has come, and can be finished', async ({ page, account: { admin } }) => {
  await reviewAuditor(page, admin, 'eve');
  await fail(page, 'CreateUser', 'refused');
  await button(page, 'Create user').click();
  await expect(alert(page)).toContainText('Nothing was created');
  await expect(button(page, 'Back')).toBeEnabled();

  await page.unrouteAll({ behavior: 'wait' });
  await fail(page, 'CreateUser', 'lost');
  await button(page, 'Create user').click();
  await expect(alert(page)).toContainText(/It is not known whether.*CreateUser \(eve\) got no answer/);
  await expect(button(page, 'Back')).toBeDisabled();

  await page.unrouteAll({ behavior: 'wait' });
  await fail(page, 'AttachUserPolicy', 'refused');
  await button(page, 'Create user').click();
  await expect(alert(page)).toContainText(/only in part.*\(eve\) succeeded.*\(eve, KmsdAuditor\) failed/);

  await page.unrouteAll({ behavior: 'wait' });
  await fail(page, 'CreateAccessKey', 'lost');
  await button(page, 'Create user').click();
  await expect(alert(page)).toContainText('CreateAccessKey (eve) got no answer');

  await page.unrouteAll({ behavior: 'wait' });
  await button(page, 'Create user').click();
  await expect(page.getByRole('group', { name: 'Variables' })).toContainText(/SECRET_ACCESS_KEY=\S{40}/);
  expect((await iam(admin, 'ListAccessKeys', { UserName: 'eve' })).list('AccessKeyMetadata')).toHaveLength(1);
});

test('Back discards neither a form nor a new access key', async ({ page, account: { admin } }) => {
  const stays = async (loss: string) => {
    await page.evaluate(() => history.back());
    await expect(page.getByRole('dialog')).toContainText(loss);
    await submit(page, 'Stay');
  };
  await reviewAuditor(page, admin, 'eve');
  await stays('The user eve is not created yet');
  await button(page, 'Back').click();
  await stays('not saved');
  for (const name of ['Review', 'Create user']) await button(page, name).click();
  await expect(page.getByText('eve is created')).toBeVisible();
  await stays('shown only this once');
  await button(page, 'Done').click();
  await expect(rows(page, 'people')).toHaveText([/^eve/]);
});

test('an outcome is reported after Back, and opens no page', async ({ page, cluster, account: { admin } }) => {
  await reviewAuditor(page, admin, 'eve');
  const creation = await hold(page, 'Action=CreateAccessKey');
  await button(page, 'Create user').click();
  await creation.reached;
  await page.evaluate(() => history.back());
  await submit(page, 'Leave');
  creation.release();
  const warning = page.getByText('you left before its secret access key was shown').first();
  const command = (await warning.innerText()).replace(/.*run kmsd /, '');
  expect(await cluster.kmsd(admin, ...command.split(' '))).toContain('AWS_SECRET_ACCESS_KEY');

  await visit(page, '/teams');
  await expect(page.getByRole('heading', { level: 1, name: 'Teams' })).toBeVisible();
  await visit(page, '/users');
  await button(page, 'Remove eve').click();
  const removal = await hold(page, 'Action=DeleteUser');
  await button(page, 'Remove person').click();
  await removal.reached;
  await page.evaluate(() => history.back());
  await expect(page.getByRole('dialog')).toHaveCount(0);
  removal.release();
  await expect(page.getByText('The local user eve is removed').first()).toBeVisible();
  await expect(page).toHaveURL(/#\/teams$/);
  await page.getByRole('link', { name: 'Check for access that remains' }).click();
  await expect(page.getByRole('heading', { name: 'What eve leaves behind' })).toBeVisible();
});

test('a removal says how far it has come, and can be finished', async ({ page, cluster, account: { admin } }) => {
  await cluster.kmsd(admin, 'team', 'create', 'shop', '--read-secrets=shared/');
  await cluster.kmsd(admin, 'user', 'create', 'bob', '--team=shop');
  await signIn(page, admin);
  for (const { path, name, noun, step, last } of [
    { path: '/users', name: 'bob', noun: 'person', step: 'RemoveUserFromGroup', last: 'DeleteUser' },
    { path: '/teams', name: 'shop', noun: 'team', step: 'DeleteGroup', last: 'DeleteRole' },
  ]) {
    await visit(page, path);
    await button(page, `Remove ${name}`).click();
    for (const [operation, how, outcome] of [
      [step, 'refused', `only in part.* succeeded.*${step} \\([^)]+\\) failed`],
      [step, 'stopped', `It is not known whether.*${step} \\([^)]+\\) got no answer`],
      [last, 'lost', `${step} \\([^)]+\\) succeeded.*${last} \\([^)]+\\) got no answer`],
    ] as const) {
      await fail(page, operation, how);
      await button(page, `Remove ${noun}`).click();
      await expect(alert(page)).toContainText(new RegExp(outcome));
      await page.unrouteAll({ behavior: 'wait' });
    }
    await submit(page, `Remove ${noun}`);
    await expect(page.getByText(`${name} is removed`).first()).toBeVisible();
  }
  expect(await everything(admin)).not.toMatch(/kmsd-user|kmsd-team/);
});

test("Cancel ends a removal that waits for a command's lock", async ({ page, cluster, account: { admin } }) => {
  await cluster.kmsd(admin, 'team', 'create', 'shop', '--read-secrets=shared/');
  const before = await everything(admin);
  const RoleName = 'team-shop';
  await iam(admin, 'TagRole', { RoleName, Tags: [{ Key: 'kmsd:app-lock-HELD', Value: '' }] });
  await signIn(page, admin, '/teams');
  for (const name of ['Remove shop', 'Remove team']) await button(page, name).click();
  await expect(page.getByText('Waiting for a command')).toBeVisible();
  await submit(page, 'Cancel');
  const action = (name: string) => page.waitForResponse((r) => Boolean(r.request().postData()?.includes(`=${name}&`)));
  const unlocked = action('TagRole').then(() => action('UntagRole'));
  await iam(admin, 'UntagRole', { RoleName, TagKeys: ['kmsd:app-lock-HELD'] });
  await unlocked;
  expect(await everything(admin)).toBe(before);
});

test('a team that has gained a member is not removed', async ({ page, cluster, account: { admin } }) => {
  await cluster.kmsd(admin, 'team', 'create', 'shop', '--read-secrets=shared/');
  await cluster.kmsd(admin, 'user', 'create', 'ann', '--team=shop');
  await signIn(page, admin, '/teams');
  await button(page, 'Remove shop').click();
  await expect(page.getByRole('dialog').getByText('ann', { exact: true })).toBeVisible();
  await cluster.kmsd(admin, 'user', 'create', 'bob', '--team=shop');
  const before = await everything(admin);
  await button(page, 'Remove team').click();
  await expect(alert(page)).toContainText('Somebody else has changed the members or prefixes');
  expect(await everything(admin)).toBe(before);
  await submit(page, 'Cancel');
  await button(page, 'Remove shop').click();
  await submit(page, 'Remove team');
  expect(await everything(admin)).not.toContain('kmsd-team');
});

test('a stale tab does not lift a newer block', async ({ page, account: { admin } }) => {
  const who = { issuer: 'https://id.test', subject: 'carol' };
  const block = () => admin.client.admin(BlockSubject, { ...who, force: true });
  await block();
  await signIn(page, admin, '/users');
  await button(page, 'Unblock carol').click();
  await admin.client.admin(UnblockSubject, who);
  await block();
  await button(page, 'Unblock').click();
  await expect(alert(page)).toContainText('has blocked them again meanwhile');
  const reloaded = page.waitForResponse(/blocked-subjects/);
  await submit(page, 'Cancel');
  expect(await (await reloaded).json()).toMatchObject({ subjects: [who] });
  await page.reload();
  await button(page, 'Unblock carol').click();
  await submit(page, 'Unblock');
  await expect(page.getByText('Nobody is blocked')).toBeVisible();
});

test('ending your only access key warns of the lock-out', async ({ page, account }) => {
  const ada = await account.createUser('ada', ['iam:*']);
  const dialog = page.getByRole('dialog');
  await signIn(page, ada, '/users/ada');
  for (const change of ['Deactivate', 'Delete']) {
    await button(page, `${change} ${ada.accessKeyId}`).click();
    await expect(dialog).toContainText('This locks you out');
    await submit(page, 'Cancel');
  }

  const AccessKeyId = (await iam(ada, 'CreateAccessKey', { UserName: 'ada' })).child('AccessKey').text('AccessKeyId');
  await page.reload();
  await button(page, `Deactivate ${AccessKeyId}`).click();
  await expect(dialog).not.toContainText('locks you out');
  await submit(page, 'Deactivate access key');
  await button(page, `Activate ${AccessKeyId}`).click();
  await submit(page, 'Activate access key');
  await expect(button(page, `Deactivate ${AccessKeyId}`)).toBeVisible();

  await button(page, `Delete ${ada.accessKeyId}`).click();
  await iam(ada, 'DeleteAccessKey', { UserName: 'ada', AccessKeyId });
  await button(page, 'Delete access key').click();
  await expect(alert(page)).toContainText('has become your only active access key');
  await submit(page, 'Cancel');
  await expect(rows(page, 'Access keys')).toHaveText([new RegExp(`${ada.accessKeyId}Active`)]);

  await visit(page, '/users/administrator');
  await button(page, `Deactivate ${account.admin.accessKeyId}`).click();
  await expect(dialog).not.toContainText('locks you out');
});
