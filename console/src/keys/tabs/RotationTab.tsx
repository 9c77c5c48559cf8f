import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { Empty } from '../../ui/Empty';
import { Table, type TableProps } from '../../ui/Table';
import { Time } from '../../ui/Time';
import type { Rotation } from '../api';
import { nextRotation } from '../KeySummary';
import { NoPermission } from '../NoPermission';
import { RotateDialog, ScheduleDialog, StopRotationDialog } from '../rotationDialogs';
import { useDialog } from '../useDialog';
import type { Key, KeyProps } from '../useKey';

function usedFor({ KeyMaterialState, KmsdRetirementDate }: Rotation): string {
  if (KmsdRetirementDate) return 'Only stored values (retired)';
  return KeyMaterialState === 'CURRENT' ? 'Encryption and decryption' : 'Decryption only';
}

const columns: TableProps.ColumnDefinition<Rotation>[] = [
  { header: 'Time', isRowHeader: true, cell: ({ RotationDate }) => <Time value={RotationDate} /> },
  { header: 'Started', cell: ({ RotationType }) => (RotationType === 'ON_DEMAND' ? 'On demand' : 'Automatically') },
  {
    header: 'Material ID',
    cell: ({ KeyMaterialId = '' }) => <span title={KeyMaterialId}>{KeyMaterialId.slice(0, 16)}…</span>,
  },
  { header: 'Used for', cell: usedFor },
];

function History({ rotations }: { rotations: Rotation[] }) {
  return (
    <Table
      header={<Header counter={`(${rotations.length})`}>Past rotations</Header>}
      ariaLabels={{ tableLabel: 'Past rotations' }}
      columnDefinitions={columns}
      items={rotations.toReversed()}
      empty={<Empty title="No rotations yet">The key still uses its first material.</Empty>}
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
  const { rotation, rotations, offers } = subject;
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
      {rotations && <History rotations={rotations} />}
    </SpaceBetween>
  );
}
