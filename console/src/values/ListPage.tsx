import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useCallback } from 'react';
import { Commands } from '../keys/Commands';
import { useSession } from '../session/context';
import { useMayOnNew } from '../session/useMay';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { fillPage, type ListCall } from './api';
import { PagedTable, usePagedList, type PagedTableProps } from './PagedTable';

interface Props<Item> extends PagedTableProps<Item> {
  /** The list starts again when this is another object. */
  call: ListCall;
  create: { action: string; href: string };
}

/** A list that the server searches and divides into pages. */
export function ListPage<Item>({ call, create, ...table }: Props<Item>) {
  const { client, region } = useSession();
  const creates = useMayOnNew([create.action])(create.action);
  const read = useCallback(
    (marker: string | undefined, signal: AbortSignal) => fillPage<Item>(client, call, marker, signal),
    [client, call],
  );
  const list = usePagedList(read);
  const advice = `${creates ? `Create a ${table.noun}, or choose` : 'Choose'} another Region at the top of the page.`;
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <RefreshButton onClick={list.reload} />
      {creates && (
        <Button variant="primary" href={create.href}>
          Create {table.noun}
        </Button>
      )}
    </SpaceBetween>
  );
  return (
    <Page title={table.title} actions={actions}>
      <PagedTable {...table} list={list} scope={region} advice={advice} />
      <Commands calls={[call]} />
    </Page>
  );
}
