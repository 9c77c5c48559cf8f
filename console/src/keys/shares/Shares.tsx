import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import { useEffect, useRef, useState } from 'react';
import type { ChangeKeySharesRequest, KeyShare, ShareHolder } from '../../api/admin.gen';
import { useSession } from '../../session/context';
import { Empty } from '../../ui/Empty';
import { ErrorAlert } from '../../ui/ErrorAlert';
import { Table, type TableProps } from '../../ui/Table';
import { useLoad } from '../../ui/useLoad';
import { useLongList } from '../../ui/useLongList';
import { useModal } from '../../ui/useModal';
import { useNarrow } from '../../ui/useNarrow';
import type { KeyProps } from '../useKey';
import { holderKinds, levelNames, listShares } from './api';
import { RemoveDialog, ShareDialog } from './dialogs';
import { Verdict } from './Verdict';

interface Row {
  holder: ShareHolder;
  levels: string[];
  /** The team that runs an application. */
  runBy?: string;
}

function byHolder(shares: KeyShare[]): Row[] {
  const rows = new Map<string, Row>();
  for (const { kind, name, level, runBy } of shares) {
    const id = `${kind} ${name}`;
    rows.set(id, { holder: { kind, name }, runBy, levels: [level, ...(rows.get(id)?.levels ?? [])] });
  }
  return [...rows.values()];
}

const kindOf = ({ holder, runBy }: Row) => (runBy ? `Application, run by team ${runBy}` : holderKinds[holder.kind]);
const levelsOf = ({ levels }: Row) => levels.map((level) => levelNames[level]).join(', ');

const wideColumns: TableProps.ColumnDefinition<Row>[] = [
  {
    header: 'Shared with',
    isRowHeader: true,
    minWidth: 160,
    cell: ({ holder }) => <span className="wrap">{holder.name}</span>,
  },
  { header: 'Kind', cell: (row) => <span className="wrap">{kindOf(row)}</span> },
  { header: 'May', cell: levelsOf },
];

/** One column leaves room for Remove on a phone. */
const narrowColumns: TableProps.ColumnDefinition<Row>[] = [
  {
    header: 'Shared with',
    isRowHeader: true,
    cell: (row) => (
      <span className="wrap">
        {row.holder.name}
        <Box variant="small" display="block">
          {kindOf(row)}: {levelsOf(row)}
        </Box>
      </span>
    ),
  },
];

export function Shares({ subject: { name, metadata, offers, sharesOnlyWithApps: onlyApps }, reload }: KeyProps) {
  const { client } = useSession();
  const state = useLoad((signal) => listShares(client, metadata.Arn, signal), [client, metadata.Arn]);
  const columns = useNarrow() ? narrowColumns : wideColumns;
  const [change, setChange] = useState<ChangeKeySharesRequest>();
  const outcome = useRef<HTMLDivElement>(null);
  // In a long list, a warning above the table would go unseen.
  useEffect(() => {
    if (change) outcome.current?.scrollIntoView({ block: 'center' });
  }, [change]);
  const [dialog, openModal] = useModal(() => {
    state.reload();
    reload();
  });
  // A change whose response is lost could make the last verdict untrue.
  const open: typeof openModal = (render) => {
    setChange(undefined);
    openModal(render);
  };
  const data = state.error ? undefined : state.data;
  const shares = data?.shares ?? [];
  const rows = byHolder(shares);
  const list = useLongList(rows, { noun: 'shares', pageSize: 10, textOf: ({ holder }) => holder.name });
  const editable = offers('kms:PutKeyPolicy');
  const usable = (levels: string[]) => levels.filter((level) => !onlyApps || level !== 'admin');
  const mayRemove = ({ kind, name }: ShareHolder) => !onlyApps || (kind === 'app' && !name.includes(':'));
  const props = { keyId: metadata.KeyId, keyName: name, shares, onChanged: setChange };

  const share = editable && data && (
    <Button
      onClick={() =>
        open((onClose) => (
          <ShareDialog {...props} levels={usable(data.levels ?? [])} onlyApps={onlyApps} onClose={onClose} />
        ))
      }
    >
      Share
    </Button>
  );
  const remove = (row: Row) =>
    mayRemove(row.holder) && (
      <Button
        variant="inline-link"
        wrapText={false}
        ariaLabel={`Remove ${row.holder.kind} ${row.holder.name}`}
        onClick={() =>
          open((onClose) => (
            <RemoveDialog {...props} holder={row.holder} levels={usable(row.levels)} onClose={onClose} />
          ))
        }
      >
        Remove
      </Button>
    );
  const description = 'IAM policies, grants and other statements of the key policy can also give access.';
  return (
    <div>
      <div ref={outcome} role="status" aria-label="Outcome" className="wrap">
        {change && (
          <Box padding={{ bottom: 'l' }}>
            <Verdict change={change} />
          </Box>
        )}
      </div>
      <Table
        header={
          <Header counter={data && `(${rows.length})`} description={description} actions={share}>
            Shares
          </Header>
        }
        footer={
          data?.edited && (
            <Alert type="warning">
              These statements of the key policy were edited, so their holders are not listed: {data.edited.join(', ')}.
            </Alert>
          )
        }
        ariaLabels={{ tableLabel: 'Shares' }}
        columnDefinitions={editable ? [...columns, { header: 'Actions', width: 120, cell: remove }] : columns}
        loading={state.loading}
        loadingText="Loading shares"
        empty={
          state.error ? (
            <ErrorAlert error={state.error} what="the shares" onRetry={state.reload} />
          ) : (
            <Empty title="No shares" />
          )
        }
        {...list}
      />
      {dialog}
    </div>
  );
}
