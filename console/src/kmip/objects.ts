import { ListKMIPObjects, type KMIPObject } from '../api/admin.gen';
import type { Client } from '../api/client';
import { href } from '../shell/router';
import type { TablePage } from '../values/api';

export const typeNames: Record<string, string> = {
  SymmetricKey: 'Symmetric key',
  SecretData: 'Secret data',
  PrivateKey: 'Private key',
  PublicKey: 'Public key',
  OpaqueObject: 'Opaque object',
};

export const stateNames: Record<string, string> = {
  PreActive: 'Pre-active',
  Active: 'Active',
  Deactivated: 'Deactivated',
  Compromised: 'Compromised',
};

export const filterNames = ['group', 'name', 'id', 'type', 'state'] as const;

export type Filters = Partial<Record<(typeof filterNames)[number], string>>;

export function objectsHref(group: string): string {
  return href('/kmip/objects', { group });
}

/** Returns the filters that the server applies. It has an index of names only within each group. */
export function indexedFilters({ group, name }: Filters) {
  return group ? { group, name } : {};
}

function matches(object: KMIPObject, { name, id, type, state }: Filters): boolean {
  return (
    (!name || (object.names ?? []).includes(name)) &&
    (!id || object.id.startsWith(id)) &&
    (!type || object.type === type) &&
    (!state || object.state === state)
  );
}

/** The server's pages are longer than the table's, so a page of the table can start within one. */
interface Position {
  marker?: string;
  skip: number;
}

const pageSize = 25;
const maxCallsPerPage = 20;
const validGroup = /^[A-Za-z\d][\w.-]{0,63}$/;

/** Reads a page of the table. It can be short, or empty, and still have a successor. */
export async function readObjects(
  client: Client,
  filters: Filters,
  start: string | undefined,
  signal?: AbortSignal,
): Promise<TablePage<KMIPObject>> {
  const items: KMIPObject[] = [];
  if (filters.group && !validGroup.test(filters.group)) return { items };
  let { marker, skip } = start ? (JSON.parse(start) as Position) : { marker: undefined, skip: 0 };
  for (let calls = 0; calls < maxCallsPerPage && items.length < pageSize; calls++) {
    const input = { ...indexedFilters(filters), marker };
    const { objects, nextMarker } = await client.admin(ListKMIPObjects, input, { signal });
    const found = (objects ?? []).filter((object) => matches(object, filters));
    const end = skip + pageSize - items.length;
    items.push(...found.slice(skip, end));
    if (end < found.length) return { items, nextMarker: JSON.stringify({ marker, skip: end }) };
    if (!nextMarker) return { items };
    marker = nextMarker;
    skip = 0;
  }
  return { items, nextMarker: JSON.stringify({ marker, skip }) };
}
