import Alert from '@cloudscape-design/components/alert';
import Container from '@cloudscape-design/components/container';
import CopyToClipboard from '@cloudscape-design/components/copy-to-clipboard';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { prefixTag } from '../iam/ownership';
import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import { Code } from '../ui/Code';
import { formatDate, formatRelative, formatTime } from '../ui/format';
import { Time } from '../ui/Time';
import type { KeyMetadata, Rotation } from './api';
import { KeyState } from './KeyState';
import { originName, rotates, specName, typeOf } from './kinds';
import { NoPermission } from './NoPermission';
import { useOwnership, type Ownership } from './owner';
import type { Key } from './useKey';

function StateNotice({ metadata: { KeyState, DeletionDate, PendingDeletionWindowInDays } }: { metadata: KeyMetadata }) {
  if (DeletionDate) {
    return (
      <Alert type="warning" header={`This key will be destroyed ${formatRelative(DeletionDate)}`}>
        It does not work now. To keep it, cancel the deletion before {formatTime(DeletionDate)}.
      </Alert>
    );
  }
  if (KeyState === 'PendingReplicaDeletion') {
    return (
      <Alert type="warning" header="This key will be destroyed">
        It does not work now. Its waiting period of {PendingDeletionWindowInDays} days starts when its replicas have
        been deleted.
      </Alert>
    );
  }
  if (KeyState === 'PendingImport') {
    return (
      <Alert>This key has no key material. Import it with the AWS CLI: the console never handles key material.</Alert>
    );
  }
  return (
    <Alert type="warning">
      This key does not work because its key store is disconnected. This account&apos;s administrator can connect it
      with the AWS CLI.
    </Alert>
  );
}

function RetirementNotice({ retired }: { retired: Rotation[] }) {
  return (
    <Alert header="This key has retired material">
      Ciphertexts under it no longer decrypt, in any Region. Stored secrets, parameters and KMIP objects stay readable.
      <ul>
        {retired.map(({ KeyMaterialId, KmsdRetirementDate }) => (
          <li key={KeyMaterialId} className="wrap">
            {KeyMaterialId}, retired <Time value={KmsdRetirementDate} relative />
          </li>
        ))}
      </ul>
    </Alert>
  );
}

const noticed = ['PendingDeletion', 'PendingReplicaDeletion', 'PendingImport', 'Unavailable'];

export function lastUsed({ usage }: Key) {
  if (!usage) return <NoPermission action="kms:GetKeyLastUsage" />;
  if (!usage.KeyLastUsage.Timestamp) return 'Never';
  return (
    <>
      <Time value={usage.KeyLastUsage.Timestamp} relative /> ({usage.KeyLastUsage.Operation})
    </>
  );
}

export function lastRotated({ rotations }: Key) {
  if (!rotations) return <NoPermission action="kms:ListKeyRotations" />;
  const last = rotations.at(-1)?.RotationDate;
  return last ? <Time value={last} relative /> : 'Never';
}

export function nextRotation({ metadata, rotation }: Key) {
  if (!rotates(metadata)) return 'This type does not rotate';
  if (!rotation) return <NoPermission action="kms:GetKeyRotationStatus" />;
  if (rotation.NextRotationDate) return formatDate(rotation.NextRotationDate);
  return metadata.Origin === 'EXTERNAL' ? 'On demand only' : 'Not scheduled';
}

function material({ Origin, ValidTo }: KeyMetadata): string {
  return ValidTo ? `${originName(Origin)}, expires ${formatDate(ValidTo)}` : originName(Origin);
}

function regions({ MultiRegionConfiguration: related }: KeyMetadata, own: string): string {
  if (!related) return own;
  return [`${related.PrimaryKey.Region} (primary)`, ...(related.ReplicaKeys ?? []).map(({ Region }) => Region)].join(
    ', ',
  );
}

function OwnerNotice({ subject, mismatch }: { subject: Key; mismatch: NonNullable<Ownership['mismatch']> }) {
  const { region } = useSession();
  const { text, handOver } = mismatch;
  if (!handOver) return <Alert>{text}</Alert>;
  return (
    <Alert>
      {text} {subject.offers('kms:UntagResource') ? 'To hand it over:' : 'An administrator can hand it over:'}
      <Code
        text={kmsdCli(['key', 'update', subject.metadata.KeyId], { tag: `${prefixTag}=${handOver}`, region })}
        label="Suggested command"
      />
    </Alert>
  );
}

export function KeySummary({ subject, reloading }: { subject: Key; reloading: boolean }) {
  const { metadata, retired = [] } = subject;
  const { region } = useSession();
  const { owner, mismatch } = useOwnership(
    subject.prefixes ?? [],
    subject.prefixes === undefined ? [] : (subject.aliases ?? []),
  );
  const manager = metadata.KeyManager === 'AWS' ? 'A service (AWS managed)' : 'This account';
  const copy = (
    <CopyToClipboard
      variant="inline"
      textToCopy={metadata.Arn}

      copyButtonAriaLabel="Copy the key's ARN"
      copySuccessText="ARN copied"
      copyErrorText="The browser did not allow copying"
    />
  );
  const state = reloading ? (
    <StatusIndicator type="loading">Reloading</StatusIndicator>
  ) : (
    <KeyState state={metadata.KeyState} />
  );
  const items = [
    { label: 'State', value: state },
    { label: 'Type', value: `${typeOf(metadata).label}, ${specName(metadata.KeySpec)}` },
    { label: 'Last used', value: lastUsed(subject) },
    ...(rotates(metadata) ? [{ label: 'Last rotated', value: lastRotated(subject) }] : []),
    { label: 'Next rotation', value: nextRotation(subject) },
    { label: 'Created', value: formatDate(metadata.CreationDate) },
    { label: 'Origin', value: material(metadata) },
    { label: metadata.MultiRegionConfiguration ? 'Regions' : 'Region', value: regions(metadata, region) },
    owner ? { label: 'Owner', value: owner } : { label: 'Managed by', value: manager },
  ];
  return (
    <SpaceBetween size="l">
      {!reloading && noticed.includes(metadata.KeyState) && <StateNotice metadata={metadata} />}
      {retired.length > 0 && <RetirementNotice retired={retired} />}
      {mismatch && <OwnerNotice subject={subject} mismatch={mismatch} />}
      <Container>
        <SpaceBetween size="m">
          <KeyValuePairs columns={3} minColumnWidth={140} items={items} />
          <KeyValuePairs items={[{ label: 'ARN', value: copy }]} />
        </SpaceBetween>
      </Container>
    </SpaceBetween>
  );
}
