import { once } from 'node:events';
import { connect, type AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { accountMenu, enterKeys, expect, test } from './harness';
import { localCertificate } from './harness/files';
import { expectNothingStored, watch } from './harness/guard';
import { button, createKey, describeKey, shownCommand } from './keys';
import { outlastElection } from './policy-faults';

test('the console works over HTTPS behind a load balancer, and outlasts a node', async ({
  browser,
  account,
  cluster,
  balancer,
}) => {
  const terminator = createServer(await localCertificate(), (socket) => {
    pipeline(socket, connect(Number(new URL(balancer.url).port), '127.0.0.1'), socket, () => socket.destroy());
  });
  await once(terminator.listen(0, '127.0.0.1').unref(), 'listening');
  const origin = `https://localhost:${(terminator.address() as AddressInfo).port}`;
  const context = await browser.newContext({ ignoreHTTPSErrors: true });
  const problems = await watch(context, [origin]);
  const page = await context.newPage();
  const { KeyId } = await createKey(account.admin, 'payments');

  await page.goto(`${origin}/#/keys`);
  await enterKeys(page, account.admin);
  await page.getByRole('link', { name: 'payments', exact: true }).click();
  await button(page, 'Disable').click();
  expect(await shownCommand(page.getByRole('dialog'))).toContain(`--endpoint-url ${origin}`);

  await cluster.killLeader();
  await button(page, 'Disable key').click();
  await outlastElection(page, 'Disable key', 'The key payments is disabled.');
  expect((await describeKey(account.admin, KeyId)).KeyState).toBe('Disabled');
  await page.reload();
  await expect(accountMenu(page)).toBeVisible();
  await expect(button(page, 'Actions')).toBeVisible();
  expect(new URL(page.url()).origin).toBe(origin);
  await expectNothingStored(page, cluster.secrets);
  expect(problems).toEqual([]);
  await context.close();
  terminator.close();
});
