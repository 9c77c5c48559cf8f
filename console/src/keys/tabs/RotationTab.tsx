import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import Table, { type TableProps } from '@cloudscape-design/components/table';
import { useSession } from '../../session/context';
import { Empty } from '../../ui/Empty';
import { ErrorAlert } from '../../ui/ErrorAlert';
import { Time } from '../../ui/Time';
import { useLoad } from '../../ui/useLoad';
import { listAll } from '../api';
import { nextRotation } from '../KeySummary';
import { NoPermission } from '../NoPermission';
import { RotateDialog, ScheduleDialog, StopRotationDialog } from '../rotationDialogs';
import { useDialog } from '../useDialog';
import type { Key, KeyProps } from '../useKey';

interface Rotation {
  RotationDate?: number;
  RotationType?: string;
  KeyMaterialId?: string;
  KeyMaterialState?: string;
}

const columns: TableProps.ColumnDefinition<Rotation>[] = [
  { header: 'Time', isRowHeader: true, cell: ({ RotationDate }) => <Time value={RotationDate} /> },
  { header: 'Started', cell: ({ RotationType }) => (RotationType === 'ON_DEMAND' ? 'On demand' : 'Automatically') },
  {
    header: 'Material ID',
    cell: ({ KeyMaterialId = '' }) => <span title={KeyMaterialId}>{KeyMaterialId.slice(0, 16)}…</span>,
  },
  {
    header: 'Used for',
    cell: ({ KeyMaterialState }) => (KeyMaterialState === 'CURRENT' ? 'Encryption and decryption' : 'Decryption only'),
  },
];

function History({ subject }: { subject: Key }) {
  const { client } = useSession();
  const { data, error, loading, reload } = useLoad(
    (signal) =>
      listAll<Rotation>(
        client,
        { operation: 'ListKeyRotations', input: { KeyId: subject.metadata.Arn } },
        'Rotations',
        signal,
      ),
    [client, subject], // A reloaded key may have rotated.
  );
  const none = <Empty title="No rotations yet">The key still uses its first material.</Empty>;
  return (
    <Table
      header={<Header counter={data && `(${data.length})`}>Past rotations</Header>}
      ariaLabels={{ tableLabel: 'Past rotations' }}
      columnDefinitions={columns}
      items={data?.toReversed() ?? []}
      loading={loading}
      loadingText="Loading rotations"
      empty={error ? <ErrorAlert error={error} what="the rotations" onRetry={reload} /> : none}
    />
  );
}

function schedule({ rotation }: Key) {
  if (!rotation) return <NoPermission action="kms:GetKeyRotationStatus" />;
  if (!rotation.KeyRotationEnabled) return <StatusIndicator type="stopped">Off</StatusIndicator>;
  return <StatusIndicator>Every {rotation.RotationPeriodInDays} days</StatusIndicator>;
}

function description({ metadata: { KeyState, MultiRegionConfiguration: related } }: Key): string {
  if (related?.MultiRegionKeyType === 'REPLICA')
    return `A replica rotates with its primary key in ${related.PrimaryKey.Region}.`;
  if (KeyState !== 'Enabled') return 'A key rotates only while it is enabled.';
  return 'Rotation gives the key new material. Old ciphertexts still decrypt.';
}

export function RotationTab(props: KeyProps) {
  const { subject } = props;
  const { rotation, offers } = subject;
  const [dialog, open] = useDialog(props);
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      {offers('kms:DisableKeyRotation') && rotation?.KeyRotationEnabled !== false && (
        <Button onClick={() => open(StopRotationDialog)}>Turn off</Button>
      )}
      {offers('kms:EnableKeyRotation') && (
        <Button onClick={() => open(ScheduleDialog)}>
          {rotation?.KeyRotationEnabled ? 'Change period' : 'Rotate automatically'}
        </Button>
      )}
      {offers('kms:RotateKeyOnDemand') && <Button onClick={() => open(RotateDialog)}>Rotate now</Button>}
    </SpaceBetween>
  );
  const items = [
    { label: 'Automatic rotation', value: schedule(subject) },
    { label: 'Next rotation', value: nextRotation(subject) },
  ];
  if (rotation?.OnDemandRotationStartDate) {
    items.push({
      label: 'On-demand rotation',
      value: <StatusIndicator type="in-progress">In progress</StatusIndicator>,
    });
  }
  return (
    <SpaceBetween size="l">
      <Container
        header={
          <Header actions={actions} description={description(subject)}>
            Rotation
          </Header>
        }
      >
        <KeyValuePairs columns={4} minColumnWidth={140} items={items} />
        {dialog}
      </Container>
      {offers('kms:ListKeyRotations') && <History subject={subject} />}
    </SpaceBetween>
  );
}
