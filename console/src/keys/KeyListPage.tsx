import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import CollectionPreferences from '@cloudscape-design/components/collection-preferences';
import Pagination from '@cloudscape-design/components/pagination';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useCallback, useMemo } from 'react';
import type { InventoryKey, ListKeyInventoryResponse } from '../api/admin.gen';
import { counted } from '../policy/words';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { href, useQuery } from '../shell/router';
import { CliCommand } from '../ui/CliCommand';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { formatCount } from '../ui/format';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { Table } from '../ui/Table';
import './keys.css';
import { filters, inventoryQuery, listCommand, listKeys } from './inventory';
import { KeyFilters } from './KeyFilters';
import { keyStates } from './KeyState';
import { defaultColumns, listColumns } from './listColumns';
import { usePage } from './usePage';

/** A key that the user may not describe matches none of them. */
const allStates = Object.keys(keyStates);
const pageSizes = [25, 50, 100];
const filterNames = ['search', 'tag', ...filters.map(({ name }) => name)];

function useInventory(parameters: URLSearchParams, limit: number) {
  const { client } = useSession();
  const selection = new URLSearchParams(
    [...parameters].filter(([name]) => name !== 'page' && name !== 'columns'),
  ).toString();
  // A marker is valid only for the same query, so a query that depends on the time must not be rebuilt.
  const query = useMemo(() => inventoryQuery(new URLSearchParams(selection)), [selection]);
  const read = useCallback(
    async (marker: string | undefined, signal: AbortSignal) => {
      const inventory = await listKeys(client, { states: allStates, ...query, limit, marker }, signal);
      return { ...inventory, items: inventory.keys };
    },
    [client, query, limit],
  );
  const page = Math.max(Number.parseInt(parameters.get('page') ?? '', 10) || 1, 1);
  return { ...usePage(read, page), query, page };
}

function Limits({ inventory, filtered }: { inventory: ListKeyInventoryResponse; filtered: boolean }) {
  const { partial, examined, keyCount, unreadable = {} } = inventory;
  const hidden = unreadable['kms:DescribeKey'] ?? 0;
  // Without a filter, the cells say what else cannot be read.
  const lacking = filtered ? Object.entries(unreadable).filter(([, count]) => count > hidden) : [];
  if (!partial && hidden + lacking.length === 0) return null;
  return (
    <Alert>
      {hidden > 0 && <div>Not shown: {counted(hidden, 'key')} that you may not see.</div>}
      {partial && examined >= keyCount && <div>The keys are sorted only within batches.</div>}
      {partial && examined < keyCount && (
        <div>
          The count and the order cover {formatCount(examined)} of {formatCount(keyCount)} keys. Later pages cover the
          rest.
        </div>
      )}
      {lacking.map(([action, count]) => (
        <div key={action}>
          Matches may be missing, because you lack {action} on {counted(count, 'key')}.
        </div>
      ))}
    </Alert>
  );
}

function counter({ total, keyCount, partial, examined }: ListKeyInventoryResponse): string {
  if (partial && examined < keyCount) return `(${formatCount(total)}+)`;
  return total === keyCount ? `(${formatCount(total)})` : `(${formatCount(total)} of ${formatCount(keyCount)})`;
}

function Preferences({ pageSize, columns }: { pageSize: number; columns: string[] }) {
  const [, setQuery] = useQuery();
  const options = listColumns.map(({ id, title }) => ({ id, label: title, editable: id !== 'alias' }));
  return (
    <CollectionPreferences
      preferences={{ pageSize, visibleContent: columns }}
      pageSizePreference={{ options: pageSizes.map((value) => ({ value, label: `${value} keys` })) }}
      visibleContentPreference={{ title: 'Columns', options: [{ label: 'Shown in the list', options }] }}
      onConfirm={({ detail }) =>
        setQuery({ size: String(detail.pageSize), columns: detail.visibleContent?.join(' '), page: undefined })
      }
    />
  );
}

/** The list shows a key's first alias, which should be the one that the search has found. */
function withMatchFirst(key: InventoryKey, search = ''): InventoryKey {
  const rank = (alias: string) => (alias.toLowerCase().includes(search.toLowerCase()) ? 0 : 1);
  return { ...key, aliases: key.aliases?.toSorted((a, b) => rank(a) - rank(b)) };
}

export default function KeyListPage() {
  const { region } = useSession();
  const may = useMay(['kms:CreateKey']);
  const [parameters, setQuery] = useQuery();
  const pageSize = pageSizes.find((size) => String(size) === parameters.get('size')) ?? 25;
  const columns = parameters.get('columns')?.split(' ') ?? defaultColumns;
  const { data, error, loading, reload, query, page } = useInventory(parameters, pageSize);
  const change = useCallback(
    (name: string, value?: string) => setQuery({ [name]: value, page: undefined }),
    [setQuery],
  );
  const filtered = filterNames.some((name) => parameters.has(name));
  const shownPage = data?.number ?? page;

  function empty() {
    if (error) return <ErrorAlert error={error} what="the keys" onRetry={reload} />;
    if (data?.nextMarker) return <Empty title="No matches so far">Go to the next page to search more keys.</Empty>;
    if (!filtered) {
      const advice = may('kms:CreateKey') ? 'Create a key, or choose' : 'Choose';
      return <Empty title={`No keys in ${region}`}>{advice} another Region at the top of the page.</Empty>;
    }
    const clear = () => setQuery(Object.fromEntries([...filterNames, 'page'].map((name) => [name, undefined])));
    return (
      <Empty title="No matches" action={<Button onClick={clear}>Clear filters</Button>}>
        No key in {region} matches the search and the filters.
        {query.search && ' The search covers only aliases, descriptions and key IDs.'}
        {query.unusedSince !== undefined && ' A key that was never used is idle since its creation.'}
      </Empty>
    );
  }
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <RefreshButton onClick={reload} />
      {may('kms:CreateKey') && (
        <Button variant="primary" href={href('/keys/create')}>
          Create key
        </Button>
      )}
    </SpaceBetween>
  );
  return (
    <Page title="Keys" counter={data && counter(data)} actions={actions}>
      <Table<InventoryKey>
        header={
          <>
            <KeyFilters query={parameters} change={change} />
            {data && <Limits inventory={data} filtered={filtered} />}
          </>
        }
        ariaLabels={{ tableLabel: 'Keys' }}
        columnDefinitions={listColumns.filter(({ id }) => id === 'alias' || columns.includes(id))}
        items={error ? [] : (data?.keys ?? []).map((key) => withMatchFirst(key, query.search))}
        trackBy="keyId"
        loading={loading}
        loadingText="Loading keys"
        empty={empty()}
        renderAriaLive={() => (data ? `${counted(data.total, 'key')}, page ${shownPage}` : '')}
        sortingColumn={{ sortingField: query.sort }}
        sortingDescending={query.descending}
        onSortingChange={({ detail: { sortingColumn, isDescending } }) =>
          setQuery({
            sort: sortingColumn.sortingField,
            order: isDescending ? 'descending' : undefined,
            page: undefined,
          })
        }
        footer={
          <div className="key-list-footer">
            <Pagination
              currentPageIndex={shownPage}
              pagesCount={data?.nextMarker ? shownPage + 1 : shownPage}
              openEnd={Boolean(data?.nextMarker)}
              onChange={({ detail }) => setQuery({ page: String(detail.currentPageIndex) })}
            />
            <Preferences pageSize={pageSize} columns={columns} />
          </div>
        }
      />
      <CliCommand command={listCommand(query, region)} />
    </Page>
  );
}
