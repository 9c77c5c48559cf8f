import Box from '@cloudscape-design/components/box';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { ReactNode } from 'react';
import { Empty } from '../ui/Empty';
import { Table, type TableProps } from '../ui/Table';
import { shareOf } from './access';
import { list, statementsOf, type Principals, type Statement } from './document';
import { Lines } from './Lines';
import { PrincipalName } from './PrincipalName';

function except(heading: string, items: ReactNode[]): ReactNode[] {
  return items.length === 0 ? [] : [<Box variant="strong">{heading}</Box>, ...items];
}

function arnsOf(value?: Principals): string[] {
  return typeof value === 'string' ? [value] : Object.values(value ?? {}).flat();
}

function principals(value?: Principals): ReactNode[] {
  return arnsOf(value).map((arn) => <PrincipalName arn={arn} />);
}

/** The names of teams, by the IDs of their groups. */
type Teams = Map<string | undefined, string>;

/** A share admits a team's local members by a condition, because a group cannot be a principal. */
function who({ Principal, NotPrincipal, Condition }: Statement, teams?: Teams): ReactNode[] {
  const groups = list(Condition?.['ForAnyValue:StringEquals']?.['kmsd:PrincipalGroupIds']).map(String);
  if (groups.length === 0 || !arnsOf(Principal).includes('*'))
    return [...principals(Principal), ...except('Everyone except', principals(NotPrincipal))];
  return groups.map((id) => (
    <PrincipalName arn={teams?.get(id) ?? id} kind={teams?.has(id) ? 'Team, local members' : 'Members of this group'} />
  ));
}

function conditions({ Condition = {}, Resource, NotResource }: Statement): string[] {
  const tests = Object.entries(Condition).flatMap(([operator, keys]) =>
    Object.entries(keys).map(([key, values]) => `${key} ${operator} ${list(values).join(', ')}`),
  );
  if (NotResource) return [`The resource is not ${list(NotResource).join(', ')}`, ...tests];
  if (!Resource) return ['Never: the statement names no resource'];
  return list(Resource).includes('*') ? tests : [`The resource is ${list(Resource).join(' or ')}`, ...tests];
}

const columns: TableProps.ColumnDefinition<Statement & { number: number; who: ReactNode[] }>[] = [
  {
    header: 'Statement',
    isRowHeader: true,
    minWidth: 240,
    cell: ({ Sid, number }) => (
      <span className="wrap">
        {shareOf(Sid) ? `Share: ${shareOf(Sid)?.level ?? ''}` : Sid || `Statement ${number}`}
      </span>
    ),
  },
  {
    header: 'Effect',
    minWidth: 110,
    cell: ({ Effect }) => <StatusIndicator type={Effect === 'Allow' ? 'success' : 'error'}>{Effect}</StatusIndicator>,
  },
  {
    header: 'Who',
    minWidth: 200,
    cell: (row) => <Lines items={row.who} />,
  },
  {
    header: 'Actions',
    minWidth: 280,
    cell: ({ Action, NotAction }) => (NotAction ? `All except ${list(NotAction).join(', ')}` : list(Action).join(', ')),
  },
];

const conditionColumn = {
  header: 'Only if',
  minWidth: 250,
  cell: (row: Statement) => <Lines items={conditions(row)} />,
};

/** Shows a stored policy as a table, for readers who prefer that to JSON. */
export function Statements({ policy, teams }: { policy: string; teams?: Teams }) {
  const rows = statementsOf(policy).map((statement, index) => ({
    ...statement,
    number: index + 1,
    who: who(statement, teams),
  }));
  const conditional = rows.some((row) => conditions(row).length > 0);
  return (
    <Table
      variant="embedded"
      cellVerticalAlign="top"
      ariaLabels={{ tableLabel: 'Statements' }}
      columnDefinitions={conditional ? [...columns, conditionColumn] : columns}
      items={rows}
      empty={<Empty title="No statements">This policy allows nothing.</Empty>}
    />
  );
}
