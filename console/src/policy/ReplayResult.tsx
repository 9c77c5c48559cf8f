import Alert from '@cloudscape-design/components/alert';
import Box, { type BoxProps } from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import ColumnLayout from '@cloudscape-design/components/column-layout';
import Link from '@cloudscape-design/components/link';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { PolicyChange, ReplayKeyPolicyResponse } from '../api/admin.gen';
import { href } from '../shell/router';
import { Empty } from '../ui/Empty';
import { formatCount, formatTime } from '../ui/format';
import { Loaded } from '../ui/Loaded';
import { Table, type TableProps } from '../ui/Table';
import { Time } from '../ui/Time';
import { useLongList } from '../ui/useLongList';
import { statementName } from './access';
import { PrincipalName } from './PrincipalName';
import { UncheckedCalls } from './UncheckedCalls';
import { useReplay } from './useReplay';
import { counted } from './words';

const effects = {
  refused: { label: 'Would be refused', type: 'error', color: 'text-status-error' },
  allowed: { label: 'Would be allowed', type: 'warning', color: 'text-status-warning' },
  undetermined: { label: 'Cannot tell', type: 'info', color: 'text-status-info' },
} as const;

const order = Object.keys(effects);

const styleOf = (effect: string) => effects[effect === 'refused' || effect === 'allowed' ? effect : 'undetermined'];

function reason({ effect, statement, missing = [] }: PolicyChange): string {
  if (effect === 'undetermined')
    return missing.length > 0 ? `The record lacks ${missing.join(', ')}` : 'The record lacks a detail';
  if (!statement) return effect === 'refused' ? 'No statement allows it' : 'The new policy allows it';
  const name = statementName(statement);
  if (statement.policy === 'proposed') return effect === 'refused' ? `Denied by ${name}` : `Allowed by ${name}`;
  return effect === 'refused' ? `No longer allowed by ${name}` : `No longer denied by ${name}`;
}

const columns: TableProps.ColumnDefinition<PolicyChange>[] = [
  {
    header: 'Outcome',
    minWidth: 180,
    cell: ({ effect }) => <StatusIndicator type={styleOf(effect).type}>{styleOf(effect).label}</StatusIndicator>,
  },
  {
    header: 'Caller',
    isRowHeader: true,
    minWidth: 170,
    cell: ({ principal }) => <PrincipalName caller arn={principal.arn} />,
  },
  { header: 'Action', cell: ({ action }) => action },
  { header: 'Calls', cell: ({ count }) => formatCount(count) },
  {
    header: 'Latest call',
    minWidth: 140,
    cell: ({ lastEventId, lastTime }) => (
      <Link variant="primary" href={href('/audit', { eventId: lastEventId })}>
        <Time value={lastTime} relative />
      </Link>
    ),
  },
  { header: 'Why', minWidth: 220, cell: (change) => <span className="wrap">{reason(change)}</span> },
];

function Figure({
  label,
  calls,
  detail,
  color,
}: {
  label: string;
  calls: number;
  detail: string;
  color?: BoxProps.Color;
}) {
  return (
    <div role="group" aria-label={label}>
      <Box variant="awsui-key-label">{label}</Box>
      <Box fontSize="display-l" fontWeight="bold" color={calls > 0 ? color : 'text-body-secondary'}>
        {formatCount(calls)}
      </Box>
      <Box variant="small">
        {calls === 1 ? 'call' : 'calls'} {detail}
      </Box>
    </div>
  );
}

function Figures({ replay: { changes, unchanged, calls } }: { replay: ReplayKeyPolicyResponse }) {
  const figures = order.map((effect) => {
    const own = (changes ?? []).filter((change) => change.effect === effect);
    const callers = new Set(own.map(({ principal }) => principal.arn + principal.uniqueId)).size;
    const sum = own.reduce((total, { count }) => total + count, 0);
    const { label, color } = styleOf(effect);
    const detail = callers > 0 ? `by ${counted(callers, 'caller')}` : '';
    return <Figure key={effect} label={label} calls={sum} color={color} detail={detail} />;
  });
  return (
    <ColumnLayout columns={4} variant="text-grid" minColumnWidth={130}>
      {figures}
      <Figure label="Unchanged" calls={unchanged} detail={`out of ${formatCount(calls)}`} />
    </ColumnLayout>
  );
}

function textOf(change: PolicyChange): string {
  return [styleOf(change.effect).label, change.principal.arn, change.action, reason(change)].join(' ');
}

function ChangeTable({ changes }: { changes: PolicyChange[] }) {
  const sorted = changes.toSorted((a, b) => order.indexOf(a.effect) - order.indexOf(b.effect) || b.count - a.count);
  const list = useLongList(sorted, { noun: 'affected callers', pageSize: 10, textOf });
  return (
    <Table variant="embedded" ariaLabels={{ tableLabel: 'Affected callers' }} columnDefinitions={columns} {...list} />
  );
}

function Changes({ replay }: { replay: ReplayKeyPolicyResponse }) {
  const { calls, changes } = replay;
  if (calls === 0 && !replay.uncheckedCalls) {
    return <Empty title="No calls to replay">Nothing shows how the change affects callers. Try a longer period.</Empty>;
  }
  return (
    <SpaceBetween size="m">
      <Box padding={{ top: 'xs' }}>
        <Figures replay={replay} />
      </Box>
      {!changes?.length ? (
        <StatusIndicator type="info">
          No replayed call is decided differently. That says nothing about those who have not called yet.
        </StatusIndicator>
      ) : (
        <ChangeTable changes={changes} />
      )}
    </SpaceBetween>
  );
}

function Notes({ replay: { since, nextMarker, incomplete, notes } }: { replay: ReplayKeyPolicyResponse }) {
  const period = since && !nextMarker ? `The period begins at ${formatTime(since)}.` : '';
  const text = [period, ...(notes ?? [])].join(' ');
  if (!incomplete) return <Box variant="small">{text}</Box>;
  return (
    <Alert type="warning" header="Calls may be missing">
      {text}
    </Alert>
  );
}

/** Shows which recorded calls a policy would have refused or newly allowed. */
export function ReplayResult(request: { keyId: string; policy: string; days: number }) {
  const state = useReplay(request);
  const more = (
    <Button loading={state.loading} onClick={state.more}>
      Replay older calls
    </Button>
  );
  return (
    <Loaded state={state} what="the replay">
      {(replay) => (
        <SpaceBetween size="s">
          {replay.nextMarker && (
            <Alert type="warning" header="The replay is not complete" action={more}>
              {replay.oldest
                ? `It covers the calls since ${formatTime(replay.oldest)}.`
                : 'It covers only the newest calls.'}
            </Alert>
          )}
          <Changes replay={replay} />
          {replay.unchecked && <UncheckedCalls replay={replay} onCheck={state.checkEveryCall} />}
          <Notes replay={replay} />
        </SpaceBetween>
      )}
    </Loaded>
  );
}
