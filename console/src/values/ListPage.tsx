import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Pagination from '@cloudscape-design/components/pagination';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Table, { type TableProps } from '@cloudscape-design/components/table';
import { useCallback, type ReactNode } from 'react';
import { Commands } from '../keys/Commands';
import { usePage } from '../keys/usePage';
import { counted } from '../policy/words';
import { useSession } from '../session/context';
import { useMayOnNew } from '../session/useMay';
import { useQuery } from '../shell/router';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { fillPage, type ListCall } from './api';

/** Returns a function that sets a filter in the page's URL, and goes back to the first page. */
export function useFilterChange() {
  const [, setQuery] = useQuery();
  return useCallback((name: string, value?: string) => setQuery({ [name]: value, page: undefined }), [setQuery]);
}

interface Props<Item> {
  title: string;
  /** The singular, in lowercase. */
  noun: string;
  /** The list starts again when this is another object. */
  call: ListCall;
  create: { action: string; href: string };
  columns: TableProps.ColumnDefinition<Item>[];
  /** The parameters of the page's URL that narrow the list. */
  filters: string[];
  /** The fields that set them. */
  children: ReactNode;
}

/** A list that the server searches and divides into pages. */
export function ListPage<Item>({ title, noun, call, create, columns, filters, children }: Props<Item>) {
  const { client, region } = useSession();
  const creates = useMayOnNew([create.action])(create.action);
  const [query, setQuery] = useQuery();
  const wanted = Math.max(Number.parseInt(query.get('page') ?? '', 10) || 1, 1);
  const read = useCallback(
    (marker: string | undefined, signal: AbortSignal) => fillPage<Item>(client, call, marker, signal),
    [client, call],
  );
  const { data, error, loading, reload } = usePage(read, wanted);
  const page = data?.number ?? wanted;
  const more = Boolean(data?.nextMarker);

  function empty() {
    if (error) return <ErrorAlert error={error} what={`the ${noun}s`} onRetry={reload} />;
    if (more) return <Empty title="No matches so far">Go to the next page to search more {noun}s.</Empty>;
    if (page > 1) return <Empty title={`No more ${noun}s`}>The list ends on the previous page.</Empty>;
    if (!filters.some((name) => query.has(name))) {
      const advice = creates ? `Create a ${noun}, or choose` : 'Choose';
      return <Empty title={`No ${noun}s in ${region}`}>{advice} another Region at the top of the page.</Empty>;
    }
    const clear = () => setQuery(Object.fromEntries([...filters, 'page'].map((name) => [name, undefined])));
    return (
      <Empty title="No matches" action={<Button onClick={clear}>Clear filters</Button>}>
        No {noun} in {region} matches.
      </Empty>
    );
  }
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <RefreshButton onClick={reload} />
      {creates && (
        <Button variant="primary" href={create.href}>
          Create {noun}
        </Button>
      )}
    </SpaceBetween>
  );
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
    <Page title={title} actions={actions}>
      <Table
        header={
          <div className="filters" role="search" aria-label={title}>
            {children}
          </div>
        }
        wrapLines
        ariaLabels={{ tableLabel: title }}
        columnDefinitions={columns}
        items={error ? [] : (data?.items ?? [])}
        loading={loading}
        loadingText={`Loading ${noun}s`}
        empty={empty()}
        renderAriaLive={() => (data ? `${counted(data.items.length, noun)} on page ${page}` : '')}
        footer={(more || page > 1) && <div style={{ display: 'flow-root' }}>{pagination}</div>}
      />
      <Commands calls={[call]} />
    </Page>
  );
}
