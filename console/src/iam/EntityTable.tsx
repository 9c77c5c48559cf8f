import { useState, type ReactNode } from 'react';
import type { Client } from '../api/client';
import { useSession } from '../session/context';
import { ListTable } from '../ui/ListTable';
import { useLoad } from '../ui/useLoad';
import { callsAtOnce, type Entity } from './api';
import type { Column } from './columns';
import { detailsOf, type Details } from './details';

interface Props {
  noun: string;
  /** Their details are loaded again if the array is another one. */
  items: Entity[];
  columns: Column[];
  header?: ReactNode;
  empty: ReactNode;
}

/** The result lacks the entities whose details could not be loaded. */
async function allDetails(client: Client, entities: Entity[], signal: AbortSignal) {
  const found = new Map<Entity, Details>();
  const load = async (entity: Entity) => found.set(entity, await detailsOf(client, entity));
  for (let start = 0; start < entities.length && !signal.aborted; start += callsAtOnce)
    await Promise.allSettled(entities.slice(start, start + callsAtOnce).map(load));
  return found;
}

/** Lists users or roles. Its search finds what the columns show, so the first one loads the details of all pages. */
export function EntityTable(props: Props) {
  const { items, columns } = props;
  const { client } = useSession();
  const [searching, setSearching] = useState(false);
  const hasDetails = columns.some(({ detail }) => detail);
  const { data } = useLoad(
    async (signal) => (searching && hasDetails ? allDetails(client, items, signal) : undefined),
    [client, items, searching, hasDetails],
  );
  const searched = (entity: Entity) =>
    columns.map(({ text, detail }) => text?.(entity) ?? detail?.(data?.get(entity) ?? {})).join('\n');
  let caveat: string | undefined;
  if (hasDetails && !data) caveat = 'Searching…';
  else if (data && data.size < items.length) caveat = 'Some rows could not be searched. Refresh the list';
  return (
    <ListTable {...props} searched={searched} onSearch={() => setSearching(true)} caveat={caveat} sortedBy="name" />
  );
}
