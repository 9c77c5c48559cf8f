import type { Page } from '@playwright/test';
import { expect, review, signIn, test, visit } from './harness';
import { choose, runInShell } from './keys';

const shown = (page: Page, purpose: string) => page.getByRole('group', { name: purpose }).locator('pre');

/** Returns the command that the page shows for a purpose, with values for its placeholders. */
async function filledIn(page: Page, purpose: string, values: Record<string, string> = {}): Promise<string> {
  const command = await shown(page, purpose).innerText();
  return command.replace(/\b(TEAM|PREFIX|PERSON)\b/g, (placeholder) => values[placeholder] ?? placeholder);
}

test('the forms show the commands for what they cannot create', async ({ page, account: { admin }, cluster }) => {
  const run = async (purpose: string, values?: Record<string, string>) =>
    runInShell(cluster, admin, await filledIn(page, purpose, values));
  const name = page.getByLabel('Name', { exact: true });
  const leaveFor = async (route: string) => {
    await visit(page, route);
    await page.getByRole('button', { name: 'Leave', exact: true }).click();
  };
  await signIn(page, admin, '/teams/-/create');
  await expect(shown(page, 'own a prefix')).toContainText('kmsd team create NAME --own PREFIX/');
  await name.fill('pay');
  await review(page, 'team-form');
  await run('own a prefix', { PREFIX: 'prod/pay' });
  expect(await cluster.kmsd(admin, 'team', 'show', 'pay')).toContain('prod/pay/');

  await leaveFor('/users/-/create');
  await expect(shown(page, 'invite')).toContainText('kmsd user create NAME --team TEAM --invite');
  await name.fill('a $b');
  await expect(shown(page, 'invite')).toContainText("kmsd user create 'a $b' --team");
  await name.fill('bob');
  await review(page, 'person-form');
  expect(await run('invite', { TEAM: 'pay' })).toMatch(/^kmsd-invite-/);

  await leaveFor('/applications/create');
  await expect(shown(page, 'team run it')).toBeVisible();
  await name.fill('checkout');
  await review(page, 'app-form');
  await run('team run it', { TEAM: 'pay' });
  await choose(page, /^It runs as/, 'A GitHub Actions job');
  await expect(shown(page, 'team run it')).toHaveCount(0); // A role has no team.
  await leaveFor('/applications/users/checkout');
  await expect(page.getByRole('main')).toContainText('Run byteam pay');
});

test('the pages of a person, a team and an application show their update commands', async ({
  page,
  account: { admin },
  cluster,
}) => {
  const kmsd = (line: string) => cluster.kmsd(admin, ...line.split(' '));
  const values = { TEAM: 'web', PREFIX: 'shared', PERSON: 'bob' };
  const run = async (purpose: string, flags = '') =>
    runInShell(cluster, admin, `${await filledIn(page, purpose, values)} ${flags}`);
  await kmsd('team create pay --own pay/');
  await kmsd('team create web --no-rights');
  await kmsd('user create bob --team pay');
  await kmsd('app create checkout --read-secrets pay/');
  await kmsd('app create deploy --read-secrets pay/ --github shop/api --branch main');

  await signIn(page, admin, '/users/bob');
  await run('Add them to a team');
  expect(await kmsd('team show web')).toContain('bob');
  await run('Take them out of a team');
  expect(await kmsd('team show web')).not.toContain('bob');
  await review(page, 'person-page');

  await visit(page, '/teams/team-web');
  await run('Add a member');
  await run('Let it read the secrets');
  expect(await kmsd('team show web')).toMatch(/(?=.*bob)(?=.*shared\/)/s);
  await run('Let it own a prefix');
  await page.reload();
  await expect(page.getByRole('main')).toContainText('Ownsshared/');
  await review(page, 'team-page');

  for (const [kind, app] of [
    ['role', 'deploy'],
    ['user', 'checkout'],
  ]) {
    await visit(page, `/applications/${kind}s/${app}`);
    await expect(shown(page, 'Remove that right')).toContainText(`kmsd app update ${app}`);
    await expect(shown(page, 'Hand it to a team')).toHaveCount(kind === 'user' ? 1 : 0);
    await run('Let it read the secrets');
    expect(await kmsd(`app show ${app}`)).toContain('shared/');
    await run('Remove that right');
    expect(await kmsd(`app show ${app}`)).not.toContain('shared/');
  }
  await run('Hand it to a team', '--yes');
  await page.reload();
  await expect(page.getByRole('main')).toContainText('Run byteam web');
  await review(page, 'app-page');

  await visit(page, `/users/${admin.name}`); // kmsd user update does not manage this user.
  await expect(page.getByRole('heading', { name: 'Access keys' })).toBeVisible();
  await expect(page.getByText('Change the rights')).toHaveCount(0);
});
