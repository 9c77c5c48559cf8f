import { expect, test } from '@playwright/test';
import type { Activity } from '../src/keys/activity';
import { wholeActivity } from '../src/keys/wholeActivity';

const time = (seconds: number) => new Date(seconds * 1000).toISOString();
const decrypts = (calls: number, errors: number) => [{ operation: 'Decrypt', calls, errors }];

function part(since: number, until: number, rest: Partial<Activity>): Activity {
  return { since: time(since), until: time(until), interval: 'hour', ...rest };
}

function counts(calls: number, errors: number, lastCall: number, lastUse?: string): Partial<Activity> {
  const operations = decrypts(calls, errors);
  const callers = [{ principal: 'payments-app', lastCall: time(lastCall), lastUse, operations }];
  return { operations, buckets: [{ start: time(0), operations }], callers };
}

test('the parts of a long audit log add up', async () => {
  const parts = new Map([
    [undefined, part(60, 90, { ...counts(2, 2, 80), truncated: true, incomplete: true })],
    [59, part(0, 59, counts(5, 1, 40, time(30)))],
  ]);
  const whole = await wholeActivity((until) => Promise.resolve(parts.get(until) ?? part(0, 0, {})));
  expect(whole).toEqual(
    part(0, 90, {
      ...counts(7, 3, 80, time(30)),
      incomplete: true,
      moreCallers: false,
      workloads: [],
      moreWorkloads: false,
    }),
  );
});

test('a log that is too long for ten parts stays marked as truncated', async () => {
  const whole = await wholeActivity((until = 1000) => Promise.resolve(part(until - 9, until, { truncated: true })));
  expect(whole).toMatchObject({ since: time(901), until: time(1000), truncated: true });
});
