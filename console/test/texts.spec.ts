import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from '@playwright/test';
import {
  appPolicy,
  maxPolicyLength,
  newAppPolicy,
  rightsOf,
  newTeamPolicy,
  teamPolicy,
  teamTrustPolicy,
  trustPolicy,
  type Rights,
  type SignOn,
  type Trust,
} from '../src/iam/rights';
import { admitsUnverified } from '../src/iam/trust';
import { describeTrust, trustOf } from '../src/apps/workloads';
import { toCsv } from '../src/audit/files';
import { parseEvent } from '../src/audit/record';
import { mergeAddresses } from '../src/people/report';
import { parseEnvFile } from '../src/values/envFile';
import { groupByFolder } from '../src/values/folders';
import { formatFields, parseFields } from '../src/values/objectFields';

test('the policies are those of kmsd app create', () => {
  type Golden = { account: string; rights: Rights; trust: Trust; policy: object; trustPolicy: object };
  const golden = JSON.parse(readFileSync('../wire/apis/rights/testdata/policies.json', 'utf8')) as Golden;
  expect(JSON.parse(appPolicy(golden.rights, 2))).toEqual(golden.policy);
  expect(JSON.parse(trustPolicy(golden.trust, golden.account))).toEqual(golden.trustPolicy);
});

test('every edition is recognized, and a new application gets the newest', () => {
  const directory = '../wire/apis/rights/testdata/editions';
  for (const kind of ['reader', 'writer']) {
    const files = readdirSync(directory).filter((file) => file.startsWith(kind));
    const texts = files.sort().map((file) => JSON.stringify(JSON.parse(readFileSync(`${directory}/${file}`, 'utf8'))));
    expect(texts.length).toBeGreaterThan(1);
    for (const text of texts) {
      const rights = rightsOf(text);
      expect(rights && newAppPolicy(rights)).toEqual({ policy: texts.at(-1) });
      expect(rightsOf(text.replace('Allow', 'Deny'))).toBeUndefined();
    }
  }
});

test('the prefixes of keys are recognized, unless one was widened', () => {
  const file = '../wire/apis/rights/testdata/editions/prefixes-3.json';
  const text = JSON.stringify(JSON.parse(readFileSync(file, 'utf8')));
  const rights = rightsOf(text);
  expect(rights && newAppPolicy(rights)).toEqual({ policy: text });
  expect(rightsOf(text.replace('"pay/tenants/*"', '"*"'))).toBeUndefined();
});

test('the newest edition is used only if it fits whole', () => {
  const padded = (length: number) => ({
    keys: { ['k'.repeat(length)]: 'HMACKeys' },
    secrets: ['a/*'],
    parameterPaths: [],
  });
  const room = maxPolicyLength - appPolicy(padded(0), 3).length;
  expect(newAppPolicy(padded(room))).toEqual({ policy: appPolicy(padded(room), 3) });
  const { policy, warning } = newAppPolicy(padded(room + 1));
  expect(policy).toContain('BatchGetSecretValue');
  expect(policy).not.toContain('GetResourcePolicy');
  expect(warning).toContain('Terraform');
  expect(newAppPolicy(padded(room + 100)).policy).toBe(appPolicy(padded(room + 100), 1));
});

test("a report's addresses are merged, and it says which are missing", () => {
  const time = (second: number) => new Date(second * 1000).toISOString();
  const use = (address: string, first: number, last = first) => ({
    address,
    firstUse: time(first),
    lastUse: time(last),
  });
  const pages = [2, 1, 4, 3].map((second) => ({ addresses: [use('::1', second)] }));
  expect(mergeAddresses([...pages, { addresses: [] }])).toEqual({ items: [use('::1', 1, 4)], notChecked: [] });
  expect(mergeAddresses([{ addresses: [], moreAddresses: true }]).notChecked.join()).toContain('Only 100');
  const addresses = Array.from({ length: 101 }, (_, index) => use(`10.0.0.${index}`, index));
  const cut = mergeAddresses([{ addresses }]);
  expect(cut.items).toEqual(addresses.slice(1).reverse());
  expect(cut.notChecked.join()).toContain('Only 100');
});

test('a GitHub role tests the ref only if its subject names an environment', () => {
  for (const [branch, environment, text] of [
    ['main', '', 'repo:o/r:ref:refs/heads/main'],
    ['main', 'a:b', 'repo:o/r:environment:a%3Ab, only from refs/heads/main'],
    ['', 'e', 'repo:o/r:environment:e, from any branch or pull request'],
  ] as const) {
    const trust = trustOf({ workload: 'github', github: 'o/r', branch, environment });
    expect(trust && describeTrust(trust).split(' for ')[1]).toBe(text);
    expect(trust && trustPolicy(trust, '1').includes(':ref":["refs/heads/main"]')).toBe(text.includes('only'));
  }
});

test('the policy of kmsd app create --no-rights is recognized', () => {
  const Statement = [{ Sid: 'NoRights', Effect: 'Allow', Action: ['sts:GetCallerIdentity'], Resource: ['*'] }];
  expect(rightsOf(JSON.stringify({ Version: '2012-10-17', Statement }))?.keys).toEqual({});
});

test('a team that admits unverified addresses is recognized', () => {
  const policy = (claim: string) =>
    teamTrustPolicy({ issuer: 'https://id.test:8443', audiences: ['kmsd'], claim, groups: ['a'] }, '111122223333');
  expect(admitsUnverified(policy('groups').replace(':groups', ':Email'))).toBe(true);
  for (const claim of ['email', 'groups', 'custom:email']) expect(admitsUnverified(policy(claim))).toBe(false);
});

test('the policies are those of kmsd team create', () => {
  type Golden = { account: string; rights: Rights; signOn: SignOn };
  const { account, rights, signOn, ...policies } = JSON.parse(
    readFileSync('../wire/apis/rights/testdata/teams.json', 'utf8'),
  ) as Golden;
  expect(rightsOf(teamPolicy(rights))?.keys).toEqual(rights.keys);
  expect(rightsOf(teamPolicy({ ...rights, listsKeys: true }))?.listsKeys).toBe(true);
  expect(rightsOf(teamPolicy(rights).replace('kms:ListKeys', 'kms:*'))).toBeUndefined();
  const generated = {
    appPolicy: appPolicy(rights, 2),
    teamPolicy: teamPolicy(rights),
    emptyTeamPolicy: teamPolicy({ keys: {}, secrets: [], parameterPaths: [] }),
    newTeamPolicy: newTeamPolicy({ keys: rights.keys, secrets: [], parameterPaths: [] }),
    trustPolicy: teamTrustPolicy(signOn, account),
    emailTrustPolicy: teamTrustPolicy({ ...signOn, claim: 'Email', groups: ['ada@example.com'] }, account),
    closedTrustPolicy: teamTrustPolicy({ ...signOn, groups: [] }, account),
  };
  expect(Object.fromEntries(Object.entries(generated).map(([name, text]) => [name, JSON.parse(text)]))).toEqual(
    policies,
  );
});

test('folders hide no name', () => {
  const names = ['a', 'a/', 'a//b', 'a/b/c', 'a/b/d', 'a2/b', '/a/b', '/a/c'];
  const rows = (parent: string) =>
    groupByFolder(
      names.filter((name) => name.startsWith(parent)).map((Name) => ({ Name })),
      parent,
    );
  const reached = (parent: string): string[] =>
    rows(parent).flatMap((row) => ('Name' in row ? row.Name : reached(row.prefix)));
  expect(rows('')).toEqual([{ prefix: 'a/', count: 4 }, { prefix: '/a/', count: 2 }, { Name: 'a' }, { Name: 'a2/b' }]);
  expect(reached('').sort()).toEqual(names.sort());
});

test('fields keep their order, types and digits', () => {
  const text = String.raw`{"b":12345678901234567890,"2":{"a": [1,"}"]},"__proto__":"\",:\r\n\\","b":null,"":1.0}`;
  expect(formatFields(parseFields(` ${text}\n`) ?? [])).toBe(text);
  expect(['{}', '[]', '{"a":', '"{"'].map(parseFields)).toEqual([[], undefined, undefined, undefined]);
});

test('random objects survive the rows and a .env file, and damaged files never throw', () => {
  let seed = 1;
  const below = (limit: number) => (seed = (seed * 48271) % 2147483647) % limit;
  const text = () => Array.from({ length: below(9) }, () => '{}[],:"\'\\\n #=aé'.charAt(below(15))).join('');
  for (let round = 0; round < 500; round++) {
    const json = JSON.stringify({ [text()]: text(), [text()]: [text(), { [text()]: round }] });
    expect(formatFields(parseFields(json) ?? [])).toBe(json);
    const value = text();
    const options = { expand: round % 2 === 0, maxBytes: 100 };
    expect(parseEnvFile(`A=${JSON.stringify(value)}`, options).values).toEqual(new Map([['A', value]]));
    const damaged = parseEnvFile(`A=${text()}`, options);
    expect(damaged.values.has('A') || /^lines? [-\d, ]+: [a-z]/.test(damaged.errors.join())).toBe(true);
  }
});

test('.env files are read as by kmsd secret put, and messages quote nothing', () => {
  type Input = { name: string; lines: string[]; expand?: boolean; maxBytes?: number };
  type Case = Input & { values?: object; references?: string; errors?: string[]; warnings?: string[] };
  const path = '../cmd/kmsd/internal/valuecmd/internal/envfile/testdata/cases.json';
  const cases = JSON.parse(readFileSync(path, 'utf8')) as Case[];
  for (const { name, lines, expand = false, maxBytes = 64 << 10, ...want } of cases) {
    for (const text of [lines.join('\n'), `\ufeff${lines.join('\r\n')}\r\n`]) {
      const got = parseEnvFile(text, { expand, maxBytes });
      expect(got.values, name).toEqual(new Map(Object.entries(want.values ?? {})));
      expect(got.references, name).toBe(want.references);
      for (const kind of ['errors', 'warnings'] as const) {
        const starts = want[kind] ?? [];
        expect(
          got[kind].map((message, i) => message.slice(0, starts[i]?.length)),
          name,
        ).toEqual(starts);
        expect(got[kind].join(), name).not.toContain('ter2');
      }
    }
  }
});

test('no cell of a CSV file becomes a formula', () => {
  for (const userAgent of ['=1', ' +1', '\t@A', 'x;-1', 'x\n=1', 'x",=1', '＝1']) {
    const cells = toCsv([parseEvent(JSON.stringify({ userAgent }))]).split(/[,;\t\n]/);
    expect(cells.filter((cell) => /^["\s]*[=+\-@＝]/.test(cell))).toEqual([]);
  }
});
