import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { ReplayKeyPolicyResponse, UncheckedCaller } from '../api/admin.gen';
import { formatCount } from '../ui/format';
import { Table, type TableProps } from '../ui/Table';
import { useLongList } from '../ui/useLongList';
import { PrincipalName } from './PrincipalName';
import { counted } from './words';

const columns: TableProps.ColumnDefinition<UncheckedCaller>[] = [
  { header: 'Caller', isRowHeader: true, cell: ({ principal }) => <PrincipalName caller arn={principal} /> },
  { header: 'Operation', cell: ({ operation }) => operation },
  { header: 'Calls checked', cell: ({ checked, calls }) => `${formatCount(checked)} of ${formatCount(calls)}` },
];

function textOf({ principal, operation }: UncheckedCaller): string {
  return `${principal} ${operation}`;
}

/** Lists the calls that a replay by caller did not decide. */
export function UncheckedCalls({ replay, onCheck }: { replay: ReplayKeyPolicyResponse; onCheck: () => void }) {
  const { unchecked = [], uncheckedCalls = 0 } = replay;
  const list = useLongList(unchecked, { noun: 'unchecked callers', pageSize: 10, textOf });
  return (
    <SpaceBetween size="xs">
      <Alert
        type="warning"
        header={`The replay did not check ${counted(uncheckedCalls, 'call')}`}
        action={<Button onClick={onCheck}>Check every call</Button>}
      >
        The new policy may affect these callers too. Checking every call starts again from the newest one.
      </Alert>
      <Table
        variant="embedded"
        ariaLabels={{ tableLabel: 'Unchecked callers' }}
        columnDefinitions={columns}
        {...list}
      />
    </SpaceBetween>
  );
}
