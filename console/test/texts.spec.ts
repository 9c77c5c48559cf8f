import { readFileSync } from 'node:fs';
import { expect, test } from '@playwright/test';
import { describeTrust, trustOf } from '../src/apps/workloads';
import { toCsv } from '../src/audit/files';
import { parseEvent } from '../src/audit/record';
import { mergeAddresses } from '../src/people/report';
import { parseEnvFile } from '../src/values/envFile';
import { groupByFolder } from '../src/values/folders';
import { formatFields, parseFields } from '../src/values/objectFields';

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
    expect(trust?.ref).toBe(text.includes('only') ? 'refs/heads/main' : undefined);
  }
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

test("references to a .env file's own names are found", () => {
  const found = (text: string) => parseEnvFile(text, { expand: false, maxBytes: 100 }).ownReferences;
  for (const text of ['A=1\nB="$A"', 'A=${B:-x}\nB=1']) expect(found(text), text).toHaveLength(1);
  for (const text of ['A=$HOME', 'A=1\nB=$$A', "A=1\nB='${A}'", 'A=1\nB="\\$A"']) expect(found(text), text).toEqual([]);
});

test('no cell of a CSV file becomes a formula', () => {
  for (const userAgent of ['=1', ' +1', '\t@A', 'x;-1', 'x\n=1', 'x",=1', '＝1']) {
    const cells = toCsv([parseEvent(JSON.stringify({ userAgent }))]).split(/[,;\t\n]/);
    expect(cells.filter((cell) => /^["\s]*[=+\-@＝]/.test(cell))).toEqual([]);
  }
});
