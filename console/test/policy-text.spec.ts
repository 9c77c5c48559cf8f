import { expect, test } from '@playwright/test';
import type { PolicyChange } from '../src/api/admin.gen';
import { collapse, diffPolicies, mergePolicies } from '../src/policy/diff';
import {
  formatPolicy,
  samePolicy,
  statementsOf,
  syntaxProblem,
  withinSizeLimit,
  withStatement,
} from '../src/policy/document';
import { mergeReplays } from '../src/policy/replay';

const numbers = (count: number, from = 0) => JSON.stringify(Array.from({ length: count }, (_, index) => from + index));

test('formatting changes only white space', () => {
  const text = String.raw`{"n": 12345678901234567890.0, "n":"a  \u0041 // b"}`;
  expect(formatPolicy(text)).toBe(`{\n  "n": 12345678901234567890.0,\n  "n": "a  \\u0041 // b"\n}`);
  expect(samePolicy(text, formatPolicy(text))).toBe(true);
  expect(samePolicy('{"a":"b c"}', '{"a":"bc"}')).toBe(false);
  expect(samePolicy('{"a":1}', '{"a":1} // comment')).toBe(false);
});

test('the editor rejects the texts that JSON rejects', () => {
  for (const text of ['', '{', '{"a":1,}', "{'a':1}", '{} {}', '/**/{}', '{"a":01}', '["\t"]', '['.repeat(100_000)]) {
    expect(syntaxProblem(text), text.slice(0, 20)).toBeDefined();
  }
});

test('a policy loses its indentation only if it would be too long', () => {
  const short = formatPolicy(numbers(10));
  expect(withinSizeLimit(short)).toBe(short);
  expect(withinSizeLimit(formatPolicy(numbers(5000)))).toBe(numbers(5000));
});

test('a statement is added to a list, to a single statement and to none', () => {
  for (const [text, names] of [
    ['{"Statement":[{"Sid":"a"}]}', ['a', 'b']],
    ['{"Statement":{"Sid":"a"}}', ['a', 'b']],
    ['{}', ['b']],
  ] as const) {
    expect(statementsOf(withStatement(text, { Sid: 'b' })).map(({ Sid }) => Sid)).toEqual(names);
  }
});

test('the diff shows what changed, and not the layout or a new comma', () => {
  expect(collapse(diffPolicies(numbers(10), formatPolicy(numbers(11))))).toMatchObject([
    { kind: 'gap', text: '7 unchanged lines' },
    ...['6', '7', '8', '9'].map((number) => ({ kind: 'same', text: `  ${number},` })),
    { kind: 'added', text: '  10', number: 12 },
    { kind: 'same', text: ']' },
  ]);
  const replaced = diffPolicies(numbers(3000), numbers(3000, 3000));
  expect(replaced.filter(({ kind }) => kind === 'added')).toHaveLength(3002);
});

test('changes are merged unless they overlap', () => {
  const base = numbers(20, 10);
  const merged = mergePolicies(base, base.replace('11', '1'), base.replace('28', '2'));
  expect(merged).toBe(formatPolicy(base.replace('11', '1').replace('28', '2')));
  expect(mergePolicies(base, base.replace('11', '1'), base.replace('11', '2'))).toBeUndefined();
});

test('whole statements are merged, unless both sides change the same one', () => {
  const of = (...names: string[]) =>
    JSON.stringify({ Version: '2012-10-17', Statement: names.map((Sid) => ({ Sid })) });
  expect(mergePolicies(of('a'), of('a', 'mine', 'both'), of('a', 'both'))).toBe(formatPolicy(of('a', 'both', 'mine')));
  expect(mergePolicies(of('a', 'b'), of('mine', 'b'), of('a', 'theirs'))).toBe(formatPolicy(of('mine', 'theirs')));
  expect(mergePolicies(of('a', 'b'), of('b'), of('a', 'b', 'theirs'))).toBe(formatPolicy(of('b', 'theirs')));
  expect(mergePolicies(of('a'), of('mine'), of('theirs'))).toBeUndefined();
});

test('pages of a replay add up, and keep the latest call', () => {
  const principal = { type: 'IAMUser', arn: 'arn:aws:iam::123456789012:user/auditor', uniqueId: 'AIDAEXAMPLE' };
  const change: PolicyChange = {
    effect: 'refused',
    principal,
    action: 'kms:Decrypt',
    count: 2,
    lastTime: '',
    lastEventId: 'new',
  };
  const other = { ...change, action: 'kms:Encrypt' };
  const since = '2027-01-02T00:00:00Z';
  const newer = { since, calls: 5, unchanged: 3, changes: [change], nextMarker: 'next', notes: ['note'] };
  const older = { since, calls: 4, unchanged: 0, changes: [{ ...change, lastEventId: 'old' }, other], notes: ['note'] };
  expect(mergeReplays(newer, older)).toEqual({
    since,
    calls: 9,
    unchanged: 3,
    changes: [{ ...change, count: 4 }, other],
    notes: ['note'],
  });
});
