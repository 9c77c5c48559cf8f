import Alert from '@cloudscape-design/components/alert';
import Header from '@cloudscape-design/components/header';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { AccessChange } from '../api/admin.gen';
import { Empty } from '../ui/Empty';
import { Table, type TableProps } from '../ui/Table';
import { useLongList } from '../ui/useLongList';
import { Lines } from './Lines';
import type { CheckedPolicy } from './usePolicyCheck';
import { counted } from './words';

const title = 'Who gains and who loses access?';

const columns: TableProps.ColumnDefinition<AccessChange & { gains?: boolean }>[] = [
  {
    header: 'Change',
    minWidth: 110,
    cell: ({ gains }) => (
      <StatusIndicator type={gains ? 'warning' : 'error'}>{gains ? 'Gains' : 'Loses'}</StatusIndicator>
    ),
  },
  { header: 'Who', isRowHeader: true, minWidth: 200, cell: ({ who }) => <span className="wrap">{who}</span> },
  { header: 'What', minWidth: 200, cell: ({ what, conditional }) => (conditional ? `${what} (for some calls)` : what) },
];

export function AccessChanges({ access }: Pick<CheckedPolicy, 'access'>) {
  const rows = [...(access?.gains ?? []).map((change) => ({ ...change, gains: true })), ...(access?.losses ?? [])];
  const list = useLongList(rows, { noun: 'changes of access', pageSize: 25, textOf: ({ who }) => who });
  if (!access) return <Alert type="warning">It is not known who gains or loses access. Read the changes below.</Alert>;
  const notes = [
    ...(access.notes ?? []),
    ...(access.omitted ? [`The list omits ${counted(access.omitted, 'change')}.`] : []),
  ];
  const footer = notes.length > 0 && (
    <Alert type="warning">
      <Lines items={notes} />
    </Alert>
  );
  return (
    <Table
      header={
        <Header description="This compares what the two policies say about each principal. IAM policies, grants and statements about others still apply.">
          {title}
        </Header>
      }
      footer={footer}
      ariaLabels={{ tableLabel: title }}
      columnDefinitions={columns}
      empty={<Empty title="Nobody" />}
      {...list}
    />
  );
}
