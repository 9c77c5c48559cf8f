import Alert from '@cloudscape-design/components/alert';
import Link from '@cloudscape-design/components/link';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { formatDate } from '../ui/format';
import { Time } from '../ui/Time';
import { Summary } from '../values/details';
import { KeyName } from '../values/KeyName';
import { defaultKey, formatLastRead, isReplica, secretHref, type SecretMetadata, type SecretProps } from './api';
import { DeletionNotice } from './DeletionNotice';
import { isRotationLate, RotationNotice, RotationState } from './Rotation';
import { StrandedNotice } from './StrandedNotice';

function ReplicaNotice({ metadata: { Name, PrimaryRegion = '' } }: { metadata: SecretMetadata }) {
  return (
    <Alert>
      This is a replica. To change it, go to{' '}
      <Link variant="primary" href={secretHref(Name, { region: PrimaryRegion })}>
        the primary secret in {PrimaryRegion}
      </Link>
      .
    </Alert>
  );
}

export function SecretSummary({ secret, metadata, reload }: SecretProps & { metadata: SecretMetadata }) {
  const audited = secret.offers('cloudtrail:LookupEvents');
  const stale = (metadata.ReplicationStatus ?? []).filter(({ Status }) => Status === 'Failed');
  const items = [
    { label: 'Key', value: <KeyName keyId={metadata.KmsKeyId ?? defaultKey} /> },
    { label: 'Rotation', value: <RotationState metadata={metadata} /> },
    { label: 'Last read', value: formatLastRead(metadata.LastAccessedDate) },
    { label: 'Last change', value: <Time value={metadata.LastChangedDate} relative /> },
    { label: 'Created', value: formatDate(metadata.CreatedDate) },
    { label: 'Replicas', value: metadata.ReplicationStatus?.map(({ Region }) => Region).join(', ') || '–' },
  ];
  return (
    <SpaceBetween size="l">
      {metadata.DeletedDate !== undefined && (
        <DeletionNotice arn={metadata.ARN} deleted={metadata.DeletedDate} audited={audited} />
      )}
      {metadata.DeletedDate === undefined && <StrandedNotice secret={secret} />}
      {isReplica(metadata) && <ReplicaNotice metadata={metadata} />}
      {isRotationLate(metadata) && <RotationNotice metadata={metadata} audited={audited} reload={reload} />}
      {stale.length > 0 && (
        <Alert type="error" header="Replication has failed">
          Readers in {stale.map(({ Region }) => Region).join(', ')} get an old value, or none.
        </Alert>
      )}
      <Summary items={items} arn={metadata.ARN} />
    </SpaceBetween>
  );
}
