import { EventEmitter, once } from 'node:events';
import type { Page, Request } from '@playwright/test';
import { expect, skipTime } from './harness';
import type { Balancer } from './harness/balancer';
import { button } from './keys';

export function alertWith(page: Page, text: string | RegExp) {
  return page.getByRole('alert').filter({ hasText: text });
}

/** The operation is X-Amz-Target's or the end of the path. One of IAM is written as Action=NAME. */
export function isCall(request: Request, operation: string): boolean {
  const called = request.headers()['x-amz-target'] ?? request.url();
  return called.endsWith(operation) || Boolean(request.postData()?.split('&').includes(operation));
}

/** Calls `act` before the page's next call of an operation is sent. */
export async function beforeNext(page: Page, operation: string, act: () => Promise<unknown>): Promise<void> {
  let due = true;
  await page.route('**', async (route, request) => {
    if (due && isCall(request, operation)) {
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

/** Waits for the message `done`. An election can leave a write's outcome unknown, and the user then submits again. */
export async function outlastElection(page: Page, submit: string, done: string): Promise<void> {
  const success = page.getByText(done).first();
  for (;;) {
    await expect(success.or(alertWith(page, 'did not send it again')).first()).toBeVisible();
    if (await success.isVisible()) return;
    await button(page, submit).click();
  }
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
