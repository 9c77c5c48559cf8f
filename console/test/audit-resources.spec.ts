import { searchEvents } from '../src/audit/search';
import { expect, signIn, test, visit } from './harness';
import { rows } from './keys';

test('the audit search finds the text of its column Resource', async ({ page, account: { admin } }) => {
  const { client } = admin;
  await client.json('secretsmanager', 'CreateSecret', { Name: 'payroll/db' });
  await client.json('ssm', 'PutParameter', { Name: '/payroll/host', Value: 'db', Type: 'String' });
  await client.kms('CreateKey', {});
  await signIn(page, admin, '/audit');
  const events = rows(page, 'Audit events');
  const fields = { CreateSecret: ['secret', 'resource'], PutParameter: ['resource'], CreateKey: ['key', 'resource'] };
  for (const [event, names] of Object.entries(fields)) {
    await expect.poll(async () => (await searchEvents(client, { operation: event })).events).toHaveLength(1);
    await visit(page, `/audit?event=${event}`);
    await expect(events).toHaveText([new RegExp(`^${event}`)]);
    const shown = await events.getByRole('cell').last().innerText();
    for (const name of names)
      for (const text of new Set([shown, shown.replace('secret:', '')])) {
        await visit(page, '/audit?event=DeleteAlias');
        await expect(page.getByText('No events match')).toBeVisible();
        await visit(page, `/audit?${name}=${encodeURIComponent(text)}`);
        await expect(events, `${name}=${text}`).toHaveText([new RegExp(`^${event}`)]);
      }
  }
});
