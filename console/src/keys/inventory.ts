import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { kmsdCli, shellQuote } from '../ui/cli';
import { keyStates } from './KeyState';
import { keyTypes } from './kinds';

/** A row of the key list. The facts that need an action in `denied` are absent. */
export interface KeyRow {
  keyId: string;
  keyArn: string;
  aliases?: string[];
  description?: string;
  state?: string;
  keySpec?: string;
  keyUsage?: string;
  origin?: string;
  keyManager?: string;
  multiRegion?: boolean;
  created?: string;
  deletionDate?: string;
  validTo?: string;
  lastUsed?: string;
  lastOperation?: string;
  rotationEnabled?: boolean;
  nextRotation?: string;
  tags?: { key: string; value: string }[];
  denied?: string[];
}

export interface Inventory {
  keys: KeyRow[];
  total: number;
  keyCount: number;
  examined: number;
  /** The order and the total hold only for the keys that were examined. */
  partial?: boolean;
  /** For each action that the query needs, the number of keys on which the caller lacks it. */
  unreadable?: Record<string, number>;
  nextMarker?: string;
}

export interface InventoryQuery {
  search?: string;
  states?: string[];
  keySpecs?: string[];
  keyUsages?: string[];
  origins?: string[];
  keyManager?: string;
  multiRegion?: boolean;
  rotationEnabled?: boolean;
  unusedSince?: number;
  tags?: string[];
  sort?: string;
  descending?: boolean;
  limit?: number;
  marker?: string;
}

export interface Filter {
  /** The parameter of the page's URL. */
  name: string;
  label: string;
  options: { value: string; label: string; query: () => InventoryQuery }[];
}

export const maxSearchLength = 256;

const unused = (days: number) => ({
  value: `${days}d`,
  label: `Not in ${days} days`,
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
export function inventoryQuery(parameters: URLSearchParams): InventoryQuery {
  const tag = parameters.get('tag')?.trim();
  const query: InventoryQuery = {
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

export function listKeys(client: Client, query: InventoryQuery, signal?: AbortSignal): Promise<Inventory> {
  return client.admin('POST', '/v1/key-inventory', query, { signal });
}

/** Returns the command that lists the same keys. The AWS CLI has none. */
export function listCommand(query: InventoryQuery, region: string): string {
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
