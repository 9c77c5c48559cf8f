import { useState, type ReactNode } from 'react';
import type { Client } from '../api/client';
import { useSession } from '../session/context';
import { formatCount } from '../ui/format';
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

/** The details of one user take up to seven calls. */
const maxDetailed = 200;

/** The result lacks the entities whose details could not be loaded. */
async function allDetails(client: Client, entities: Entity[], signal: AbortSignal) {
  const found = new Map<Entity, Details>();
  const load = async (entity: Entity) => found.set(entity, await detailsOf(client, entity));
  for (let start = 0; start < entities.length && !signal.aborted; start += callsAtOnce)
    await Promise.allSettled(entities.slice(start, start + callsAtOnce).map(load));
  return found;
}

/** Lists users or roles. Its search finds what the columns show, so it loads the details of other pages too. */
export function EntityTable(props: Props) {
  const { items, columns } = props;
  const { client } = useSession();
  const [searching, setSearching] = useState(false);
  const detailed = columns.filter(({ detail }) => detail).map(({ header }) => header);
  const hasDetails = detailed.length > 0;
  const { data } = useLoad(
    async (signal) => (searching && hasDetails ? allDetails(client, items.slice(0, maxDetailed), signal) : undefined),
    [client, items, searching, hasDetails],
  );
  const searched = (entity: Entity) =>
    columns.map(({ text, detail }) => text?.(entity) ?? detail?.(data?.get(entity) ?? {})).join('\n');
  let caveat: string | undefined;
  if (hasDetails && !data) caveat = 'Searching…';
  else if (data && data.size < Math.min(items.length, maxDetailed))
    caveat = 'Some rows could not be searched. Refresh the list';
  else if (data && items.length > maxDetailed)
    caveat = `Not searched in ${formatCount(items.length - maxDetailed)} of the rows: ${detailed.join(', ')}`;
  return (
    <ListTable
      {...props}
      searched={searched}
      onSearch={(text) => setSearching(text !== '')}
      caveat={caveat}
      sortedBy="name"
    />
  );
}
