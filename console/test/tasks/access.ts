import { isCredentialRejected } from '../../src/api/errors';
import { expect, review, visit, type User } from '../harness';
import { button, choose, rows, shownCommand, submit } from '../keys';
import type { Shop } from './shop';

const workloads: { option: string; fields: Record<string, string> }[] = [
  { option: 'A server', fields: { Name: 'shop' } },
  {
    option: 'A Kubernetes pod',
    fields: { Name: 'pod', 'Service account': 'shop/api', Issuer: 'https://oidc.example.com' },
  },
  { option: 'A GitHub', fields: { Name: 'job', Repository: 'shop/api', Branch: 'main', Environment: 'production' } },
];

export async function giveAccess({ page, cluster }: Shop, user: User): Promise<void> {
  const rights = { 'Keys to use': 'databases', 'Secrets to read': 'shop/db', 'Parameters to read': '/shop/' };
  for (const { option, fields } of workloads) {
    const reviewed = (name: string) => (fields.Name === 'shop' ? review(page, name) : undefined);
    await visit(page, '/applications');
    await page
      .getByRole('group', { name: 'Applications' })
      .getByRole('link', { name: 'Give an application access' })
      .click();
    await choose(page, /^It runs as/, option);
    for (const [label, text] of Object.entries({ ...fields, ...rights }))
      await page.getByLabel(label, { exact: true }).and(page.locator('input')).fill(text);
    await page.keyboard.press('Escape');
    const command = (await shownCommand(page, 'kmsd command')).split(' ').slice(1);
    await reviewed('app-form');
    await button(page, 'Review').click();
    await expect(button(page, 'Create application')).toBeVisible();
    await reviewed('app-review');
    await button(page, 'Create application').click();
    await expect(page.getByText('No other policy refuses')).toBeVisible();
    await reviewed('app-created');
    const variables = await page.getByRole('group', { name: 'Variables' }).locator('pre').innerText();

    await visit(page, '/applications');
    if (fields.Name === 'shop') await button(page, 'Leave').click(); // It would lose the access key.

    // The command accepts an existing application only if its policies are exactly those that it would write.
    if (fields.Name !== 'shop') {
      expect(await cluster.kmsd(user, ...command)).toBe(variables);
      continue;
    }
    await expect(cluster.kmsd(user, ...command)).rejects.toThrow('is complete');
    const [, accessKeyId = '', secretAccessKey = ''] = /KEY_ID=(\S+).*ACCESS_KEY=(\S+)/s.exec(variables) ?? [];
    await cluster.kmsd(user, 'app', 'rotate', 'shop');
    expect(await cluster.kmsd({ accessKeyId, secretAccessKey }, 'secret', 'get', 'shop/db', '--field=user')).toBe(
      'shop',
    );
  }
}

export async function changeAccess({ page, account }: Shop): Promise<void> {
  const { client, accessKeyId } = await account.createUser('leaked');
  await visit(page, '/users/leaked');
  await expect(rows(page, 'Access keys')).toContainText('Active');
  for (const change of ['Deactivate', 'Activate', 'Delete']) {
    await button(page, `${change} ${accessKeyId}`).click();
    if (change === 'Delete') await review(page, 'access-key-delete');
    await submit(page, `${change} access key`);
    expect(await client.query('sts', 'GetCallerIdentity', {}).then(() => false, isCredentialRejected)).toBe(
      change !== 'Activate',
    );
  }
  await expect(rows(page, 'Access keys')).toContainText('No access keys');
}
