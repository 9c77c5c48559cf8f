import type { Client } from '../api/client';
import { allPages, type ListPage } from '../api/pages';
import type { Call } from '../keys/api';

// What Secrets Manager and Parameter Store have in common. Times are seconds since 1970.

export interface Tag {
  Key: string;
  Value?: string;
}

/** A call that lists something, and the member of its output that has the items. */
export interface ListCall extends Call {
  member: string;
  /** Members that set the order of a table. The command leaves them out, because older AWS CLIs lack them. */
  order?: object;
}

export function send<Output>(client: Client, { service = 'kms', operation, input }: Call, signal?: AbortSignal) {
  if (service === 'iam') throw new Error('IAM has no JSON protocol');
  return client.json<Output>(service, operation, input, { signal });
}

async function readPage<Item>(client: Client, call: ListCall, paging: object, signal?: AbortSignal) {
  const output = await send<Record<string, unknown>>(client, { ...call, input: { ...call.input, ...paging } }, signal);
  return { items: output[call.member] ?? [], next: output.NextToken } as ListPage<Item>;
}

export function readAll<Item>(client: Client, call: ListCall, signal?: AbortSignal): Promise<Item[]> {
  return allPages((NextToken) => readPage<Item>(client, call, { NextToken }, signal));
}

export interface TablePage<Item> {
  items: Item[];
  nextMarker?: string;
}

const maxCallsPerPage = 40;

/** Reads a page of a table. A search examines only so many records in one call, so that can take several. */
export async function fillPage<Item>(
  client: Client,
  call: ListCall,
  marker: string | undefined,
  signal: AbortSignal,
  pageSize = 25,
): Promise<TablePage<Item>> {
  const items: Item[] = [];
  const perCall = call.service === 'ssm' ? 50 : 100;
  let nextMarker = marker;
  for (let calls = 0; calls < maxCallsPerPage && items.length < pageSize; calls++) {
    const paging = { ...call.order, MaxResults: Math.min(pageSize - items.length, perCall), NextToken: nextMarker };
    const page = await readPage<Item>(client, call, paging, signal);
    items.push(...(page.items ?? []));
    nextMarker = page.next;
    if (!nextMarker) break;
  }
  return { items, nextMarker };
}
