import FormField from '@cloudscape-design/components/form-field';
import Link from '@cloudscape-design/components/link';
import type { TableProps } from '@cloudscape-design/components/table';
import { useCallback, useMemo, useState } from 'react';
import type { KMIPObject } from '../api/admin.gen';
import { DelayedInput } from '../keys/KeyFilters';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { useQuery } from '../shell/router';
import { Choice } from '../ui/Choice';
import { kmsdCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { Time } from '../ui/Time';
import { PagedTable, useFilterChange, usePagedList } from '../values/PagedTable';
import { GroupLink, KeyLink, ObjectState, ObjectType } from './cells';
import { ObjectDialog } from './ObjectDialog';
import { filterNames, indexedFilters, readObjects, stateNames, typeNames, type Filters } from './objects';

const title = 'KMIP objects';

function Name({ object: { id, names }, onOpen }: { object: KMIPObject; onOpen: () => void }) {
  return (
    <div className="wrap">
      <Link onFollow={onOpen}>{names?.[0] ?? id}</Link>
      {names?.[0] !== undefined && <div className="remark">{id}</div>}
    </div>
  );
}

function columns(open: (object: KMIPObject) => void): TableProps.ColumnDefinition<KMIPObject>[] {
  return [
    {
      header: 'Name',
      isRowHeader: true,
      minWidth: 260,
      cell: (object) => <Name object={object} onOpen={() => open(object)} />,
    },
    { header: 'Type', minWidth: 140, cell: (object) => <ObjectType object={object} /> },
    { header: 'State', minWidth: 140, cell: ({ state }) => <ObjectState state={state} /> },
    { header: 'Group', minWidth: 130, cell: ({ group }) => <GroupLink group={group} /> },
    { header: 'Region', minWidth: 110, cell: ({ region }) => region },
    { header: 'KMS key', minWidth: 150, cell: ({ key }) => <KeyLink arn={key} /> },
    { header: 'Created', minWidth: 120, cell: ({ created }) => <Time value={created} relative /> },
  ];
}

/** Returns the URL's filters, as the same object until one of them changes. */
function useFilters(): Filters {
  const [query] = useQuery();
  const text = JSON.stringify(
    Object.fromEntries(filterNames.map((name) => [name, query.get(name)?.trim() || undefined])),
  );
  return useMemo(() => JSON.parse(text) as Filters, [text]);
}

function FilterFields() {
  const [query] = useQuery();
  const change = useFilterChange();
  const input = (label: string, name: keyof Filters, placeholder: string) => (
    <FormField label={label} stretch>
      <DelayedInput name={name} value={query.get(name) ?? ''} change={change} placeholder={placeholder} />
    </FormField>
  );
  const choice = (label: string, name: keyof Filters, options: Record<string, string>) => (
    <Choice
      label={label}
      options={{ '': 'Any', ...options }}
      value={query.get(name) ?? ''}
      onChange={(value) => change(name, value)}
    />
  );
  return (
    <>
      {input('Group', 'group', 'Exact group')}
      {input('Name', 'name', 'Exact name')}
      {input('Unique identifier', 'id', 'Its first characters')}
      {choice('Type', 'type', typeNames)}
      {choice('State', 'state', stateNames)}
    </>
  );
}

export default function ObjectListPage() {
  const { client } = useSession();
  const audited = useMay(['cloudtrail:LookupEvents'])('cloudtrail:LookupEvents');
  const [opened, open] = useState<KMIPObject>();
  const filters = useFilters();
  const read = useCallback(
    (marker: string | undefined, signal: AbortSignal) => readObjects(client, filters, marker, signal),
    [client, filters],
  );
  const list = usePagedList(read);
  return (
    <Page
      title={title}
      description="The keys and secrets of KMIP clients, in all Regions. The console never fetches their values."
      actions={<RefreshButton onClick={list.reload} />}
    >
      <PagedTable
        title={title}
        noun="KMIP object"
        columns={columns(open)}
        filters={[...filterNames]}
        list={list}
        scope="this account"
        advice="Most clients create their own. For the others, run kmsd kmip object create."
      >
        <FilterFields />
      </PagedTable>
      <CliCommand command={kmsdCli(['kmip', 'object', 'list'], indexedFilters(filters))} />
      {opened && <ObjectDialog object={opened} audited={audited} onClose={() => open(undefined)} />}
    </Page>
  );
}
