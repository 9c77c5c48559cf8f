import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { GetStatusResponse, Member, Quorum } from '../api/admin.gen';
import { Figure } from '../ui/Figure';
import { formatCount, formatRelative } from '../ui/format';
import { Time } from '../ui/Time';
import { nameOf } from './status';

function Voters({ quorum }: { quorum?: Quorum }) {
  if (!quorum) {
    return (
      <Figure value="Unknown">
        <StatusIndicator type="error">No leader answers</StatusIndicator>
      </Figure>
    );
  }
  const { healthyVoters, voters, failureTolerance: spare } = quorum;
  return (
    <Figure value={`${healthyVoters} of ${voters}`}>
      <StatusIndicator type={spare > 0 && healthyVoters === voters ? 'success' : 'warning'}>
        Tolerates {spare === 0 ? 'no failure' : `${spare} ${spare === 1 ? 'failure' : 'failures'}`}
      </StatusIndicator>
    </Figure>
  );
}

function LastBackup({ time }: { time?: string }) {
  if (time) {
    return (
      <Figure value={formatRelative(time).replace(/^j/, 'J')}>
        <Time value={time} />
      </Figure>
    );
  }
  return (
    <Figure value="Never">
      <StatusIndicator type="warning">No backup was made</StatusIndicator>
    </Figure>
  );
}

function Unbacked({ status: { unbacked, onlyOnNodes } }: { status: GetStatusResponse }) {
  if (!unbacked) {
    return (
      <Figure value="Unknown">
        <StatusIndicator type="warning">The node does not report it</StatusIndicator>
      </Figure>
    );
  }
  const { keys, keyMaterials: materials, values = 0 } = unbacked;
  const local = (onlyOnNodes?.keys ?? 0) - keys;
  const localValues = (onlyOnNodes?.values ?? 0) - values;
  const countValues = (n: number) => `${formatCount(n)} secret or parameter ${n === 1 ? 'value' : 'values'}`;
  const risks = [
    ...(keys + materials > 0
      ? [`${formatCount(materials)} key ${materials === 1 ? 'material' : 'materials'} in no backup`]
      : []),
    ...(onlyOnNodes ? [] : ['It is not known whether a backup is stored off the nodes']),
    ...(local > 0 ? [`${formatCount(local)} only on the nodes' disks`] : []),
    ...(values > 0 ? [`${countValues(values)} in no backup`] : []),
    ...(localValues > 0 ? [`${countValues(localValues)} only on the nodes' disks`] : []),
  ];
  return (
    <Figure value={formatCount(keys)}>
      <StatusIndicator type={risks.length > 0 ? 'warning' : 'success'}>
        {risks.join('; ') || 'No key is at risk'}
      </StatusIndicator>
    </Figure>
  );
}

/** Returns no figures if the node says nothing about backups, as that of kmsd dev does. */
function backupFigures(status: GetStatusResponse) {
  if (!status.backupRecipients && !status.lastBackup && !status.unbacked) return [];
  return [
    { label: 'Last backup', value: <LastBackup time={status.lastBackup} /> },
    { label: 'Keys in no backup', value: <Unbacked status={status} /> },
  ];
}

export function Overview({ status, members }: { status: GetStatusResponse; members: Member[] }) {
  const leader = members.find(({ memberId }) => memberId === status.leaderId);
  const items = [
    { label: 'Healthy voters', value: <Voters quorum={status.quorum} /> },
    {
      label: 'Leader',
      value: <Figure value={leader ? nameOf(leader) : (status.leaderId ?? 'None')}>Term {status.term}</Figure>,
    },
    ...backupFigures(status),
  ];
  const about = `Cluster ${status.clusterId}, version ${status.clusterVersion}, as ${status.name ?? status.nodeId} reports it.`;
  return (
    <Container header={<Header description={<span className="wrap">{about}</span>}>Overview</Header>}>
      <KeyValuePairs columns={items.length} minColumnWidth={180} items={items} />
    </Container>
  );
}
