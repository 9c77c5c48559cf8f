import { expect, signIn, test } from './harness';
import { rows } from './keys';

// Midnight UTC is on the day before in this time zone.
test.use({ timezoneId: 'America/Los_Angeles' });

test("a secret's last read is shown as its day in UTC", async ({ page, account }) => {
  // The answers are fixed, because a real read has today's date and reaches the deadlines only after a delay.
  const lastUsed = '2026-03-05T00:00:00Z';
  const name = 'db';
  const arn = `arn:aws:secretsmanager:us-east-1:${account.id}:secret:db-AbCdEf`;
  const deadline = { kind: 'secret_deletion', arn, name, due: '2026-04-04T12:00:00Z', lastUsed };
  const secret = { ARN: arn, Name: name, LastAccessedDate: Date.parse(lastUsed) / 1000 };
  await page.route('**', (route, request) => {
    if (request.url().includes('/v1/deadlines/secrets'))
      return route.fulfill({ json: { deadlines: [deadline], counts: { secret_deletion: 1 }, denied: {} } });
    if (request.headers()['x-amz-target'] === 'secretsmanager.ListSecrets')
      return route.fulfill({ json: { SecretList: [secret] } });
    return route.fallback();
  });

  await signIn(page, account.admin);
  await expect(page.getByText('db will be destroyed')).toContainText('but was read on Mar 5, 2026 (UTC).');
  await page.getByRole('link', { name: 'Secrets', exact: true }).click();
  await expect(rows(page, 'Secrets')).toContainText(['Mar 5, 2026']);
});
