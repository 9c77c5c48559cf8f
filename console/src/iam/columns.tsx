import Button from '@cloudscape-design/components/button';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { TableProps } from '@cloudscape-design/components/table';
import type { ReactNode } from 'react';
import { useSession } from '../session/context';
import { ResourceLink } from '../ui/ResourceLink';
import { Time } from '../ui/Time';
import { useLoad, type Load } from '../ui/useLoad';
import { LastUse } from './AccessKeyDialog';
import type { Entity } from './api';
import { detailsOf, type Details } from './details';

/** The search looks in `text`, or in `detail` if the cell must be loaded. */
export type Column = TableProps.ColumnDefinition<Entity> & {
  header: string;
  text?: (entity: Entity) => string;
  detail?: (details: Details) => string | undefined;
};

export function nameColumn(isLinked: (arn: string) => boolean, shown = (name: string) => name): Column {
  return {
    header: 'Name',
    sortingField: 'name',
    isRowHeader: true,
    minWidth: 160,
    text: ({ name }) => shown(name),
    cell: ({ arn, name }) =>
      isLinked(arn) ? <ResourceLink arn={arn} text={shown(name)} /> : <span className="wrap">{shown(name)}</span>,
  };
}

export function textColumn(header: string, text: (entity: Entity) => string): Column {
  return { header, minWidth: 220, text, cell: (entity) => <span className="wrap">{text(entity) || '–'}</span> };
}

/** Shows the content of a cell once it is loaded. Without content, the viewer may not know it. */
export function LoadedCell({ state: { loading, error }, children }: { state: Load<unknown>; children: ReactNode }) {
  if (loading) return <span data-loading>…</span>;
  if (error) return <span title={error.message}>Could not be loaded</span>;
  return <span className="wrap">{children === '' ? '–' : (children ?? 'Unknown')}</span>;
}

function Detail({ entity, show }: { entity: Entity; show: (details: Details) => ReactNode }) {
  const { client } = useSession();
  const details = useLoad(() => detailsOf(client, entity), [client, entity]);
  return <LoadedCell state={details}>{details.data && show(details.data)}</LoadedCell>;
}

export function detailColumn(
  header: string,
  detail: Column['detail'],
  show: (details: Details) => ReactNode = (details) => detail?.(details),
): Column {
  return { header, minWidth: 150, detail, cell: (entity) => <Detail entity={entity} show={show} /> };
}

const indicators = {
  Active: 'success',
  Deactivated: 'stopped',
  'No access key': 'stopped',
  'Uses tokens': 'info',
  Invited: 'pending',
  'Invitation expired': 'stopped',
} as const;

export const stateColumn = detailColumn(
  'State',
  ({ state }) => state,
  ({ state }) => state && <StatusIndicator type={indicators[state]}>{state}</StatusIndicator>,
);
export const lastUseColumn = detailColumn('Last use', undefined, ({ state, lastUsed }) =>
  lastUsed === '' && state !== 'Uses tokens' ? 'No use of the current key' : <LastUse time={lastUsed} />,
);
export const createdColumn: Column = {
  header: 'Created',
  sortingField: 'created',
  minWidth: 130,
  cell: ({ created }) => <Time value={created} relative />,
};

export function removeColumn(remove: (entity: Entity) => void, shown = (name: string) => name): Column {
  return {
    header: 'Actions',
    cell: (entity) => (
      <Button
        variant="inline-link"
        wrapText={false}
        ariaLabel={`Remove ${shown(entity.name)}`}
        onClick={() => remove(entity)}
      >
        Remove
      </Button>
    ),
  };
}
