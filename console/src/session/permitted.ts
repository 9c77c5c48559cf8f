import { CheckAccess, type AccessCheck } from '../api/admin.gen';
import type { Client } from '../api/client';

const checksPerCall = 100;

/** Returns the items whose action is not certain to be denied. Asking leaves no denial in the audit log. */
export async function permitted<Item>(
  client: Client,
  items: Item[],
  checkOf: (item: Item) => AccessCheck,
  signal?: AbortSignal,
): Promise<Item[]> {
  const kept: Item[] = [];
  for (let start = 0; start < items.length; start += checksPerCall) {
    const batch = items.slice(start, start + checksPerCall);
    const { results } = await client.admin(CheckAccess, { checks: batch.map(checkOf) }, { signal });
    kept.push(...batch.filter((_, index) => results?.[index]?.decision !== 'denied'));
  }
  return kept;
}

export async function isPermitted(client: Client, check: AccessCheck, signal?: AbortSignal): Promise<boolean> {
  return (await permitted(client, [check], () => check, signal)).length > 0;
}
