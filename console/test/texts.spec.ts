import { readFileSync } from 'node:fs';
import { expect, test } from '@playwright/test';
import { appPolicy, trustPolicy, type Rights, type Trust } from '../src/apps/policies';
import { toCsv } from '../src/audit/files';
import { parseEvent } from '../src/audit/record';
import { parseEnvFile } from '../src/values/envFile';
import { formatFields, parseFields } from '../src/values/objectFields';

test('the policies are those of kmsd app create', () => {
  type Golden = { account: string; rights: Rights; trust: Trust; policy: object; trustPolicy: object };
  const golden = JSON.parse(readFileSync('../cmd/kmsd/internal/appcmd/testdata/policies.json', 'utf8')) as Golden;
  expect(JSON.parse(appPolicy(golden.rights))).toEqual(golden.policy);
  expect(JSON.parse(trustPolicy(golden.trust, golden.account))).toEqual(golden.trustPolicy);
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
    expect(parseEnvFile(`A=${JSON.stringify(value)}`)).toEqual(new Map([['A', value]]));
    const damaged = parseEnvFile(`A=${text()}`);
    expect(typeof damaged === 'string' ? /^Line \d+: [a-z]/.test(damaged) : damaged.has('A')).toBe(true);
  }
});

test('a bad .env file names the line and quotes nothing', () => {
  const lines = [
    'hunter2',
    'A=hunter2',
    'B="hunter2',
    "B='hun'ter2",
    'B="hun"#ter2',
    'B="\\hunter2"',
    'B=#hunter2',
    'B=hunter2\\',
    'B=“hunter2”',
    'B=hunter2\ufffd',
    'B=hunter2\u00a0',
    'export B=1 C=hunter2',
  ];
  for (const line of lines) expect(parseEnvFile(`\ufeffA='1\r\n2'\r\n${line}`)).toMatch(/^Line 3: (?!.*ter2)/);
});

test('no cell of a CSV file becomes a formula', () => {
  for (const userAgent of ['=1', ' +1', '\t@A', 'x;-1', 'x\n=1', 'x",=1', '＝1']) {
    const cells = toCsv([parseEvent(JSON.stringify({ userAgent }))]).split(/[,;\t\n]/);
    expect(cells.filter((cell) => /^["\s]*[=+\-@＝]/.test(cell))).toEqual([]);
  }
});
