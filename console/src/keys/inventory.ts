import { ListKeyInventory, type ListKeyInventoryRequest } from '../api/admin.gen';
import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { kmsdCli, shellQuote } from '../ui/cli';
import { keyStates } from './KeyState';
import { keyTypes } from './kinds';

export interface Filter {
  /** The parameter of the page's URL. */
  name: string;
  label: string;
  options: { value: string; label: string; query: () => ListKeyInventoryRequest }[];
}

export const maxSearchLength = 256;

/** A key that was never used counts from its creation. */
const unused = (days: number) => ({
  value: `${days}d`,
  label: `Idle for ${days} days`,
  query: () => ({ unusedSince: Math.floor(serverNow() / 1000) - days * 86_400 }),
});

export const filters: Filter[] = [
  {
    name: 'state',
    label: 'State',
    options: Object.entries(keyStates).map(([value, { label }]) => ({
      value,
      label,
      query: () => ({ states: [value] }),
    })),
  },
  {
    name: 'type',
    label: 'Type',
    options: [
      ...keyTypes.map(({ id, label, usage, specs }) => ({
        value: id,
        label,
        query: () => ({ keyUsages: [usage], keySpecs: specs }),
      })),
      { value: 'imported', label: 'Imported', query: () => ({ origins: ['EXTERNAL'] }) },
      { value: 'multi-region', label: 'Multi-Region', query: () => ({ multiRegion: true }) },
      { value: 'customer-managed', label: 'Customer managed', query: () => ({ keyManager: 'CUSTOMER' }) },
      { value: 'aws-managed', label: 'AWS managed', query: () => ({ keyManager: 'AWS' }) },
    ],
  },
  { name: 'unused', label: 'Used', options: [7, 30, 90, 365].map(unused) },
  {
    name: 'rotation',
    label: 'Rotation',
    options: [
      { value: 'on', label: 'Automatic', query: () => ({ rotationEnabled: true }) },
      { value: 'off', label: 'Not automatic', query: () => ({ rotationEnabled: false }) },
    ],
  },
];

const sortFields = [
  'alias',
  'keyId',
  'state',
  'keySpec',
  'lastUsed',
  'nextRotation',
  'deletionDate',
  'created',
  'tags',
];

/** Translates the parameters of the page's URL. Unknown values are ignored. */
export function inventoryQuery(parameters: URLSearchParams): ListKeyInventoryRequest {
  const tag = parameters.get('tag')?.trim();
  const query: ListKeyInventoryRequest = {
    search: parameters.get('search')?.trim().slice(0, maxSearchLength) || undefined,
    tags: tag ? [tag] : undefined,
    sort: sortFields.find((field) => field === parameters.get('sort')) ?? 'alias',
    descending: parameters.get('order') === 'descending',
  };
  for (const { name, options } of filters) {
    Object.assign(query, options.find(({ value }) => value === parameters.get(name))?.query());
  }
  return query;
}

/** Returns a page. If a batch has too few matches to fill it, the next batches are searched too. */
export async function listKeys(client: Client, query: ListKeyInventoryRequest, signal?: AbortSignal) {
  const limit = query.limit ?? 50;
  const first = await client.admin(ListKeyInventory, query, { signal });
  const all = { ...first, keys: first.keys ?? [], unreadable: first.unreadable ?? {} };
  while (all.keys.length < limit && all.nextMarker && all.nextMarker === all.nextBatch) {
    const rest = { ...query, limit: limit - all.keys.length, marker: all.nextMarker };
    const page = await client.admin(ListKeyInventory, rest, { signal });
    all.keys.push(...(page.keys ?? []));
    all.total += page.total;
    all.examined += page.examined;
    all.nextMarker = page.nextMarker;
    all.nextBatch = page.nextBatch;
    for (const [action, count] of Object.entries(page.unreadable ?? {})) {
      all.unreadable[action] = (all.unreadable[action] ?? 0) + count;
    }
  }
  return all;
}

/** Returns the command that lists the same keys. The AWS CLI has none. */
export function listCommand(query: ListKeyInventoryRequest, region: string): string {
  const { search, multiRegion, rotationEnabled, unusedSince } = query;
  const command = kmsdCli(['key', 'list'], {
    'rotation=false': rotationEnabled === false,
    state: query.states,
    spec: query.keySpecs,
    usage: query.keyUsages,
    origin: query.origins,
    manager: query.keyManager,
    'multi-region': multiRegion,
    rotation: rotationEnabled,
    'unused-since': unusedSince && `${Math.round((serverNow() / 1000 - unusedSince) / 86_400)}d`,
    tag: query.tags,
    sort: query.sort,
    descending: query.descending,
    region,
  });
  return search ? `${command} -- ${shellQuote(search)}` : command;
}
