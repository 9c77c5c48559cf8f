import { EventEmitter, once } from 'node:events';
import type { Page } from '@playwright/test';
import { skipTime } from './harness';
import type { Balancer } from './harness/balancer';

export function alertWith(page: Page, text: string | RegExp) {
  return page.getByRole('alert').filter({ hasText: text });
}

/** Calls `act` before the page's next call of an operation is sent. One of IAM is written as Action=NAME. */
export async function beforeNext(page: Page, operation: string, act: () => Promise<unknown>): Promise<void> {
  let due = true;
  await page.route('**', async (route, request) => {
    const called = request.headers()['x-amz-target'] ?? request.url();
    if (due && (called.endsWith(operation) || request.postData()?.split('&').includes(operation))) {
      due = false;
      await act();
    }
    await route.fallback();
  });
}

/** Loses the next response to an operation, after the time for automatic retries has run out. */
export function loseResponse(page: Page, balancer: Balancer, operation: string): Promise<void> {
  return beforeNext(page, operation, async () => {
    await skipTime(page, 60_000);
    balancer.loseNextResponse(operation);
  });
}

/** Delays the next call of an operation. `reached` resolves when the page makes it. */
export async function hold(page: Page, operation: string) {
  const events = new EventEmitter();
  const reached = once(events, 'reached');
  const released = once(events, 'released');
  await beforeNext(page, operation, () => {
    events.emit('reached');
    return released;
  });
  return { reached, release: () => events.emit('released') };
}

/** Refuses every check of a policy, as a node does that does not know a member of the request. */
export async function failChecks(page: Page): Promise<void> {
  const json = { __type: 'SerializationException', message: 'Payload contains an unknown member' };
  await page.route('**/v1/access/policy-check', (route) => route.fulfill({ status: 400, json }));
}
