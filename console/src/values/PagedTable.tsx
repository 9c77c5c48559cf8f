import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Pagination from '@cloudscape-design/components/pagination';
import { useCallback, type ReactNode } from 'react';
import { usePage } from '../keys/usePage';
import { counted } from '../policy/words';
import { useQuery } from '../shell/router';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { Table, type TableProps } from '../ui/Table';
import type { TablePage } from './api';

/** Returns a function that sets a filter in the page's URL, and goes back to the first page. */
export function useFilterChange() {
  const [, setQuery] = useQuery();
  return useCallback(
    (name: string, value?: string) => setQuery({ [name]: value, page: undefined, part: undefined }),
    [setQuery],
  );
}

/** Loads the page that the URL names. The list starts again when `read` changes. */
export function usePagedList<Item>(
  read: (marker: string | undefined, signal: AbortSignal) => Promise<TablePage<Item>>,
) {
  const [query] = useQuery();
  const wanted = Math.max(Number.parseInt(query.get('page') ?? '', 10) || 1, 1);
  const state = usePage(read, wanted);
  return { ...state, page: state.data?.number ?? wanted };
}

export interface PagedTableProps<Item> {
  title: string;
  /** The singular, as it is written within a sentence. */
  noun: string;
  columns: TableProps.ColumnDefinition<Item>[];
  /** The parameters of the page's URL that narrow the list. */
  filters: string[];
  /** The fields that set them. */
  children: ReactNode;
}

interface Props<Item> extends PagedTableProps<Item> {
  list: ReturnType<typeof usePagedList<Item>>;
  /** What the list covers, such as a Region. */
  scope: string;
  /** What the user can do if it is empty. */
  advice: string;
}

/** A table that holds only one page of a list, with its filters. */
export function PagedTable<Item>({ title, noun, columns, filters, children, list, scope, advice }: Props<Item>) {
  const [query, setQuery] = useQuery();
  const { data, error, loading, reload, page } = list;
  const more = Boolean(data?.nextMarker);

  function empty() {
    if (error) return <ErrorAlert error={error} what={`the ${noun}s`} onRetry={reload} />;
    if (more) return <Empty title="No matches so far">Go to the next page to search more {noun}s.</Empty>;
    if (!filters.some((name) => query.has(name))) return <Empty title={`No ${noun}s in ${scope}`}>{advice}</Empty>;
    const clear = () => setQuery(Object.fromEntries([...filters, 'page'].map((name) => [name, undefined])));
    return (
      <Empty title="No matches" action={<Button onClick={clear}>Clear filters</Button>}>
        No {noun} in {scope} matches.
      </Empty>
    );
  }
  const pagination = (
    <Box float="right">
      <Pagination
        currentPageIndex={page}
        pagesCount={more ? page + 1 : page}
        openEnd={more}
        onChange={({ detail }) => setQuery({ page: String(detail.currentPageIndex) })}
      />
    </Box>
  );
  return (
    <Table
      header={
        <div className="filters" role="search" aria-label={title}>
          {children}
        </div>
      }
      ariaLabels={{ tableLabel: title }}
      columnDefinitions={columns}
      items={error ? [] : (data?.items ?? [])}
      loading={loading}
      loadingText={`Loading ${noun}s`}
      empty={empty()}
      renderAriaLive={() => (data ? `${counted(data.items.length, noun)} on page ${page}` : '')}
      footer={(more || page > 1) && <div style={{ display: 'flow-root' }}>{pagination}</div>}
    />
  );
}
