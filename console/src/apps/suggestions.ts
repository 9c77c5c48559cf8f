import type { ListKeyInventoryRequest } from '../api/admin.gen';
import type { Client } from '../api/client';
import { listKeys, maxSearchLength } from '../keys/inventory';
import { describeCall } from '../parameters/api';
import { listCall } from '../secrets/api';
import { fillPage, type ListCall } from '../values/api';
import { foldersOf } from '../values/folders';

/** Finds the names that a field suggests. */
export interface Source {
  needs: string;
  find: (client: Client, search: string, signal: AbortSignal) => Promise<string[]>;
  /** Returns a function that gives the word, if any, to show beside a name. */
  marks?: (client: Client, signal: AbortSignal) => Promise<(name: string) => string | undefined>;
}

const limit = 100;

async function foldersAndNames(client: Client, call: ListCall, signal: AbortSignal): Promise<string[]> {
  const { items } = await fillPage<{ Name: string }>(client, call, undefined, signal, limit);
  const names = items.map(({ Name }) => Name);
  return [...names.flatMap(foldersOf), ...names];
}

export const keys: Source = {
  needs: 'kms:ListKeys',
  async find(client, search, signal) {
    const query: ListKeyInventoryRequest = {
      states: ['Enabled'],
      keyManager: 'CUSTOMER',
      limit: 25,
      search: search.slice(0, maxSearchLength) || undefined,
    };
    return (await listKeys(client, query, signal)).keys.map(({ aliases, keyArn }) => aliases?.[0] ?? keyArn);
  },
};

export const secrets: Source = {
  needs: 'secretsmanager:ListSecrets',
  find: (client, search, signal) => foldersAndNames(client, listCall({ search }), signal),
};

export const parameters: Source = {
  needs: 'ssm:DescribeParameters',
  find(client, search, signal) {
    const filters = /^[\w./-]+$/.test(search) ? [{ Key: 'Name', Option: 'Contains', Values: [search] }] : [];
    return foldersAndNames(client, describeCall(filters), signal);
  },
};
