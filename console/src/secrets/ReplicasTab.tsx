import Header from '@cloudscape-design/components/header';
import Link from '@cloudscape-design/components/link';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { Empty } from '../ui/Empty';
import { Table, type TableProps } from '../ui/Table';
import { shortKeyName } from '../values/KeyName';
import { defaultKey, formatLastRead, secretHref, type Replica, type SecretMetadata } from './api';

function Status({ replica: { Status: status, StatusMessage } }: { replica: Replica }) {
  if (status === 'InSync') return <StatusIndicator>In sync</StatusIndicator>;
  return (
    <>
      <StatusIndicator type={status === 'Failed' ? 'error' : 'in-progress'}>{status}</StatusIndicator>
      <div className="wrap">{StatusMessage}</div>
    </>
  );
}

export function ReplicasTab({ metadata: { Name, ReplicationStatus = [] } }: { metadata: SecretMetadata }) {
  const columns: TableProps.ColumnDefinition<Replica>[] = [
    {
      header: 'Region',
      isRowHeader: true,
      minWidth: 140,
      cell: ({ Region }) => <Link href={secretHref(Name, { region: Region })}>{Region}</Link>,
    },
    { header: 'Status', minWidth: 160, cell: (replica) => <Status replica={replica} /> },
    { header: 'Key', minWidth: 160, cell: ({ KmsKeyId = defaultKey }) => shortKeyName(KmsKeyId) },
    { header: 'Last read', minWidth: 130, cell: ({ LastAccessedDate }) => formatLastRead(LastAccessedDate) },
  ];
  return (
    <Table
      header={<Header counter={`(${ReplicationStatus.length})`}>Replicas</Header>}
      ariaLabels={{ tableLabel: 'Replicas' }}
      columnDefinitions={columns}
      items={ReplicationStatus}
      empty={<Empty title="No replicas">To add one, run aws secretsmanager replicate-secret-to-regions.</Empty>}
    />
  );
}
