import { BlockSubject, RemoveMember } from '../src/api/admin.gen';
import { importCredential, sign } from '../src/api/sigv4';
import { awsCli, kmsdCli, repairCli, shellQuote, splitFix } from '../src/ui/cli';
import { formatBytes, formatRelative } from '../src/ui/format';
import { expect, test } from './harness';
import { run } from './harness/programs';

// These tests need no browser.

test("the signature is that of the example in AWS's documentation", async () => {
  const credential = await importCredential('AKIDEXAMPLE', 'wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY');
  const request = {
    method: 'GET',
    url: new URL('https://iam.amazonaws.com/?Version=2010-05-08&Action=ListUsers'),
    headers: { 'content-type': 'application/x-www-form-urlencoded; charset=utf-8' },
  };
  const scope = { region: 'us-east-1', service: 'iam' };
  const { authorization } = await sign(request, credential, scope, Date.parse('2015-08-30T12:36:00Z'));
  expect(authorization).toMatch(/Signature=5d672d79c15b13162d9279b0855cfba6789a8edb4c82c400e06b5924a6f2b5d7$/);
  await expect(crypto.subtle.exportKey('raw', credential.key)).rejects.toThrow();
});

test('a write whose response is lost takes effect once', async ({ balancer, account }) => {
  const { client } = account.admin;
  balancer.loseNextResponse('CreateKey');
  await client.kms('CreateKey', {});
  expect(balancer.exchanges.filter(({ operation }) => operation === 'CreateKey').length).toBeGreaterThan(1);
  expect((await client.kms<{ Keys: unknown[] }>('ListKeys', {})).Keys).toHaveLength(1);
});

test('an operation that would take effect again is not repeated', async ({ balancer, account }) => {
  balancer.loseNextResponse(BlockSubject.path);
  const blocking = account.admin.client.admin(BlockSubject, { issuer: 'https://id.test', subject: 'carol' });
  await expect(blocking).rejects.toMatchObject({ retryWithheld: true });
  expect(balancer.exchanges.filter(({ operation }) => operation === BlockSubject.path)).toHaveLength(1);
});

test("an operation's input fills the variable of its path, and then the query", async ({ balancer, account }) => {
  const memberId = crypto.randomUUID();
  const removal = account.admin.client.admin(RemoveMember, { memberId, force: true });
  await expect(removal).rejects.toMatchObject({ code: 'AccessDeniedException' });
  expect(balancer.exchanges.at(-1)?.url).toBe(`/v1/members/${memberId}?force=true`);
});

test('a shell reads each quoted word as it was', async () => {
  const characters = Array.from({ length: 95 }, (_, index) => String.fromCharCode(32 + index));
  const words = [
    '',
    'a\nb',
    "''",
    '$(echo x)',
    '`echo x`',
    '{a,b}',
    'é',
    'a\r\u001b[2J\u202eb',
    ...characters,
    ...characters.map((c) => `a${c}b`),
  ];
  const { stdout } = await run('sh', ['-c', `printf '%s\\0' ${words.map(shellQuote).join(' ')}`]);
  expect(stdout.split('\0').slice(0, -1)).toEqual(words);
  expect(shellQuote('\r\u001b\u202e')).toMatch(/^[ -~]+$/);
  expect(shellQuote('a\\"b\\')).toBe(String.raw`'a\"b'\\''`);
});

test("a fix's comment is not part of its command", () => {
  expect(splitFix(`ls 'a # b'  # or it's gone`)).toEqual({ command: `ls 'a # b'`, note: `or it's gone` });
  expect(splitFix(`ls 'a # b'`)).toEqual({ command: `ls 'a # b'` });
});

test("the AWS CLI runs the console's commands", async ({ balancer, cluster, account }) => {
  const env = { ...cluster.environment(account.admin), PATH: process.env.PATH };
  for (const Description of [`-it's "$HOME" \\ {a,b}`, 'file://description']) {
    const input = { Description, MultiRegion: true, Tags: [{ TagKey: 'team', TagValue: 'a b' }] };
    const { stdout } = await run('sh', ['-c', awsCli('kms', 'CreateKey', input, 'eu-west-1', balancer.url)], { env });
    expect(JSON.parse(stdout)).toMatchObject({
      KeyMetadata: { Description, Arn: expect.stringContaining('eu-west-1') },
    });
  }
});

test('kmsd commands repeat lists and leave out what is not set', () => {
  const flags = { tag: ['a=b', 'c d'], refused: true, keys: false, since: undefined };
  expect(kmsdCli(['key', 'list'], flags, 'https://kms.example.com')).toBe(
    "kmsd key list --tag a=b --tag 'c d' --refused --endpoint https://kms.example.com",
  );
});

test('a name with a leading dash does not become a flag of a kmsd command', () => {
  const command = (...words: string[]) => kmsdCli(words, { team: '-ops' }, 'https://kms');
  expect(command('user', 'update', '--profile=prod')).toBe(
    'kmsd user update --team=-ops --endpoint https://kms -- --profile=prod',
  );
  expect(command('key', 'alias', '-a b', 'c')).toBe("kmsd key alias --team=-ops --endpoint https://kms -- '-a b' c");
});

test("the flags in a repair's words stay flags", () => {
  expect(repairCli(['key', 'share', 'k', '--app', 'a b', '--region', 'eu-west-1'], 'https://kms')).toBe(
    "kmsd key share k --app 'a b' --region eu-west-1 --endpoint https://kms",
  );
});

test('times and sizes are rounded to a unit that fits', () => {
  const seconds = [-10, -60, -7200, 86_400, 45 * 86_400, 365 * 86_400];
  const texts = ['just now', '1 minute ago', '2 hours ago', 'in 1 day', 'in 45 days', 'in 12 months'];
  expect(seconds.map((offset) => formatRelative(offset, 0))).toEqual(texts);
  expect([0, 1023, 1536, 2 ** 30].map(formatBytes)).toEqual(['0 B', '1023 B', '1.5 KiB', '1.0 GiB']);
});
