import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import Toggle from '@cloudscape-design/components/toggle';
import { useState } from 'react';
import type { Call } from '../keys/api';
import { Commands } from '../keys/Commands';
import { useSession } from '../session/context';
import { Empty } from '../ui/Empty';
import { FailureAlert } from '../ui/ErrorAlert';
import { formatCount } from '../ui/format';
import { Table, type TableProps } from '../ui/Table';
import { useLongList } from '../ui/useLongList';
import { useNarrow } from '../ui/useNarrow';
import { compareValues, type Difference } from './objectFields';
import { useRead } from './useRead';
import { readValue } from './Value';

function Change({ before, after }: Difference) {
  if (before === after) return <>Same</>;
  if (before === undefined) return <StatusIndicator type="info">Only in current</StatusIndicator>;
  return <StatusIndicator type="warning">{after === undefined ? 'Not in current' : 'Differs'}</StatusIndicator>;
}

function Differences({ items }: { items: Difference[] }) {
  const [shown, setShown] = useState(false);
  const narrow = useNarrow();
  const changed = (item: Difference) => Number(item.before !== item.after);
  const list = useLongList(
    items.toSorted((a, b) => changed(b) - changed(a)),
    { noun: 'fields', pageSize: 10, textOf: ({ name }) => name },
  );
  const side = (text?: string) =>
    text === undefined ? '–' : <span className="exact">{shown ? text : '••••••••'}</span>;
  const columns: TableProps.ColumnDefinition<Difference>[] = [
    { header: 'Field', isRowHeader: true, minWidth: 120, cell: ({ name }) => <span className="wrap">{name}</span> },
    { header: 'Result', minWidth: 120, cell: (item) => <Change {...item} /> },
    { header: 'This version', minWidth: 130, cell: ({ before }) => side(before) },
    { header: 'Current version', minWidth: 130, cell: ({ after }) => side(after) },
  ];
  const stacked = (item: Difference) => (
    <div className="wrap">
      <div>
        <b>{item.name}</b> <Change {...item} />
      </div>
      <div>This version: {side(item.before)}</div>
      <div>Current version: {side(item.after)}</div>
    </div>
  );
  return (
    <div translate="no">
      <Toggle checked={shown} onChange={({ detail }) => setShown(detail.checked)}>
        Show values
      </Toggle>
      <Box variant="p">
        Differences: {formatCount(items.filter(changed).length)} of {formatCount(items.length)}, listed first.
      </Box>
      <Table
        {...list}
        variant="embedded"
        ariaLabels={{ tableLabel: 'Differences' }}
        columnDefinitions={narrow ? [{ header: 'Field', cell: stacked }] : columns}
      />
    </div>
  );
}

/** The calls read a version and the current one. */
export function CompareDialog({
  calls,
  version,
  onClose,
}: {
  calls: [Call, Call];
  version: string;
  onClose: () => void;
}) {
  const { client } = useSession();
  const { data, error, running, start } = useRead<Difference[]>();
  const compare = async (signal: AbortSignal) => {
    const values = await Promise.all(calls.map((call) => readValue(client, call, signal)));
    const [before = '', after = ''] = values.map(({ text, binary }) => (binary ? `(binary) ${text}` : text));
    return compareValues(before, after);
  };
  return (
    <Modal
      visible
      size="large"
      header={<span className="wrap">Compare version {version.slice(0, 8)} with the current one</span>}
      footer={
        <Box float="right">
          <Button onClick={onClose}>Close</Button>
        </Box>
      }
      onDismiss={onClose}
    >
      <SpaceBetween size="m">
        {error && <FailureAlert error={error} what="the values" />}
        {data ? (
          <Differences items={data} />
        ) : (
          <Empty
            title="Comparing reads both values"
            action={
              <Button loading={running} onClick={() => start(compare)}>
                Read and compare
              </Button>
            }
          >
            That is recorded as two reads by you. The values stay masked until you show them.
          </Empty>
        )}
        <Commands calls={calls} />
      </SpaceBetween>
    </Modal>
  );
}
