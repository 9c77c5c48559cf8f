import { hasCode } from '../src/api/errors';
import { expect, review, test } from './harness';
import { clientId } from './harness/provider';
import { shared } from './harness/shared';
import { button, rows, submit } from './keys';
import { openTab } from './values';

test.use({ ignoreHTTPSErrors: true }); // The provider's certificate is self-signed.

test('a version names the person who stored it through single sign-on', async ({ page, cluster, operator }) => {
  const provider = {
    Url: shared().issuer,
    'ClientIDList.member.1': clientId,
    'ThumbprintList.member.1': '0'.repeat(40),
  };
  await operator.client.query('iam', 'CreateOpenIDConnectProvider', provider).catch((error: unknown) => {
    if (!hasCode(error, 'EntityAlreadyExists')) throw error;
  });
  await cluster.kmsd(operator, 'team', 'create', 'press', '--write-secrets=press/', '--group=writers');
  await operator.client.json('secretsmanager', 'CreateSecret', { Name: 'press/token', SecretString: 'first' });
  // Stored settings offer no roles.
  await page.route('/console/config.json', async (route) => {
    const config = (await (await route.fetch()).json()) as { oidc: object };
    await route.fulfill({ json: { ...config, oidc: { ...config.oidc, roles: [] } } });
  });

  await page.goto('/console/');
  await page.getByRole('button', { name: 'Continue with localhost' }).click();
  await page.locator('#username').fill('dana+writers');
  await page.locator('#password').fill('secret');
  await page.getByRole('button', { name: 'Login' }).click();
  await page.getByRole('link', { name: 'press/token' }).click();
  await button(page, 'Store a new value').click();
  await page.getByRole('dialog').getByLabel('New value').fill('second');
  await submit(page, 'Store value');
  await openTab(page, 'Versions');
  await expect(rows(page, 'versions')).toContainText(['<dana@example.com> as team-press', operator.name]);
  await review(page, 'secret-sso-author');

  // Other tests list the operator account's teams.
  await cluster.kmsd(operator, 'team', 'delete', 'press', '--yes');
});
