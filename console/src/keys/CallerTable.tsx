import Box from '@cloudscape-design/components/box';
import type { KeyCaller } from '../api/admin.gen';
import { PrincipalName } from '../policy/PrincipalName';
import { formatCount } from '../ui/format';
import { Table, type TableProps } from '../ui/Table';
import { Time } from '../ui/Time';
import { useLongList } from '../ui/useLongList';
import { failures, successes } from './activity';

function failed({ operations }: KeyCaller) {
  const count = failures(operations);
  return <Box color={count > 0 ? 'text-status-error' : 'text-status-inactive'}>{formatCount(count)}</Box>;
}

interface Props extends Pick<TableProps, 'variant' | 'header' | 'empty'> {
  callers: KeyCaller[];
  pageSize: number;
  /** Whether the callers' operations are only the cryptographic ones. */
  cryptographic: boolean;
}

export function CallerTable({ callers, pageSize, cryptographic, ...rest }: Props) {
  const list = useLongList(callers, { noun: 'callers', pageSize, textOf: ({ principal }) => principal });
  const columns: TableProps.ColumnDefinition<KeyCaller>[] = [
    {
      header: 'Caller',
      isRowHeader: true,
      minWidth: 160,
      cell: ({ principal }) => <PrincipalName caller arn={principal} />,
    },
    { header: 'Operations', cell: ({ operations }) => operations?.map(({ operation }) => operation).join(', ') },
    { header: 'Succeeded', cell: ({ operations }) => formatCount(successes(operations)) },
    { header: 'Failed', cell: failed },
    {
      header: cryptographic ? 'Last use' : 'Last call',
      minWidth: 140,
      cell: ({ lastUse, lastCall }) => <Time value={cryptographic ? lastUse : lastCall} relative />,
    },
  ];
  return <Table {...rest} ariaLabels={{ tableLabel: 'Callers' }} columnDefinitions={columns} {...list} />;
}
