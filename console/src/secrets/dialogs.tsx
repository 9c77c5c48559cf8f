import Alert from '@cloudscape-design/components/alert';
import { useRef, useState } from 'react';
import { ActionDialog } from '../keys/ActionDialog';
import { daysError, DaysField, waitingPeriods } from '../keys/fields';
import { useSession } from '../session/context';
import { changedMeanwhile, useOverwrite } from '../ui/useOverwrite';
import { descriptionError, DescriptionField } from '../values/fields';
import { chosenKey, keyError, KeyField } from '../values/KeyField';
import { nameOfSubject } from '../values/subject';
import { useDraftValue } from '../values/useDraftValue';
import { overtaken, useVersionCheck } from '../values/useVersionCheck';
import {
  currentVersion,
  defaultKey,
  describeSecret,
  formatLastRead,
  labeledVersion,
  maxDescriptionLength,
  maxValueBytes,
  secretCall,
  type Secret,
  type SecretMetadata,
} from './api';
import { StrandedNotice } from './StrandedNotice';
import { useRequestToken } from './useRequestToken';

export interface SecretDialogProps {
  secret: Secret;
  onClose: () => void;
}

export function NewValueDialog({ secret, onClose }: SecretDialogProps) {
  const { arn: SecretId, metadata, offers } = secret;
  const name = nameOfSubject(secret);
  const { client } = useSession();
  /** The values that attempts may have stored, by version. */
  const sent = useRef(new Map<string, string>());
  const latest = useRef('');
  const labeled = async (label: string) => labeledVersion(await describeSecret(client, SecretId), label);
  const readVersion = async () => {
    const version = await labeled('AWSCURRENT');
    latest.current = version;
    return { version, own: sent.current.has(version) };
  };
  const opened = metadata && labeledVersion(metadata, 'AWSCURRENT');
  const versions = useVersionCheck(opened, metadata && readVersion);
  const draft = useDraftValue({
    maxBytes: maxValueBytes,
    versions,
    read:
      offers('secretsmanager:GetSecretValue') && opened !== '' ? secretCall('GetSecretValue', { SecretId }) : undefined,
  });
  const firstToken = useRequestToken(draft.value);
  const put = (ClientRequestToken: string) =>
    secretCall('PutSecretValue', { SecretId, SecretString: draft.value, ClientRequestToken });
  // A token that was used stores nothing, even if its version is no longer current.
  const currentCalls = () => {
    const unused = metadata && sent.current.has(firstToken) ? crypto.randomUUID() : firstToken;
    const token = sent.current.get(latest.current) === draft.value ? latest.current : unused;
    sent.current.set(token, draft.value);
    return [put(token)];
  };
  const after = () =>
    labeled('AWSPREVIOUS').then(
      (previous) => (previous === versions.replaced || sent.current.has(previous) ? undefined : overtaken(name)),
      () => `The new value of ${name} is stored. It is not known whether somebody else stored one at the same moment.`,
    );
  return (
    <ActionDialog
      title={`Store a new value of ${name}`}
      submit="Store value"
      done={`The new value of ${name} is stored.`}
      size="large"
      calls={[{ ...put(firstToken), confidential: 'SecretString' }]}
      currentCalls={currentCalls}
      blocked={draft.blocked}
      before={versions.check}
      applied={async () => sent.current.get(await labeled('AWSCURRENT')) === draft.value}
      after={metadata && after}
      onClose={onClose}
    >
      <div>
        This replaces the whole value for readers at once. The current one stays readable with the label AWSPREVIOUS.
      </div>
      {draft.editor}
    </ActionDialog>
  );
}

/** The call fails if `current` is no longer the current version. */
export function RollbackDialog({
  secret,
  version,
  current,
  onClose,
}: SecretDialogProps & { version: string; current?: string }) {
  const input = {
    SecretId: secret.arn,
    VersionStage: 'AWSCURRENT',
    MoveToVersionId: version,
    RemoveFromVersionId: current,
  };
  const { client } = useSession();
  const attempted = useRef(false);
  const currentId = async () => (await currentVersion(client, secret.arn))?.VersionId;
  const before = async () => {
    const now = await currentId();
    if (now === current || (attempted.current && now === version)) return;
    throw changedMeanwhile(['the current version']);
  };
  return (
    <ActionDialog
      title={`Make this version of ${nameOfSubject(secret)} current?`}
      before={before}
      applied={async () => (await currentId()) === version}
      onWritten={() => (attempted.current = true)}
      submit="Make current"
      done={`Version ${version} of ${nameOfSubject(secret)} is current.`}
      calls={[secretCall('UpdateSecretVersionStage', input)]}
      onClose={onClose}
    >
      <div className="wrap">
        Readers get version {version} at once, and the current one gets the label AWSPREVIOUS. A password that was
        changed in a database stays changed there.
      </div>
    </ActionDialog>
  );
}

export function DeleteDialog({ secret, onClose }: SecretDialogProps) {
  const { arn, metadata } = secret;
  const { client } = useSession();
  const [days, setDays] = useState(String(waitingPeriods.max));
  const error = daysError(days, waitingPeriods);
  const texts = { title: `Delete ${nameOfSubject(secret)}?`, submit: 'Delete secret' };
  const regions = metadata?.ReplicationStatus?.map(({ Region }) => Region) ?? [];
  if (regions.length > 0) {
    const removal = secretCall('RemoveRegionsFromReplication', { SecretId: arn, RemoveReplicaRegions: regions });
    return (
      <ActionDialog {...texts} calls={[removal]} blocked="Remove its replicas first." onClose={onClose}>
        <Alert type="warning" header="A secret with replicas cannot be deleted">
          First remove those in {regions.join(', ')}. The command below deletes them at once.
        </Alert>
      </ActionDialog>
    );
  }
  return (
    <ActionDialog
      {...texts}
      done={`The secret ${nameOfSubject(secret)} is scheduled for deletion.`}
      calls={error ? [] : [secretCall('DeleteSecret', { SecretId: arn, RecoveryWindowInDays: Number(days) })]}
      blocked={error}
      applied={async () => Boolean((await describeSecret(client, arn)).DeletedDate)}
      onClose={onClose}
    >
      <div>Reading it fails at once. You can restore it until the recovery window ends.</div>
      <div>Last read: {metadata ? formatLastRead(metadata.LastAccessedDate) : 'Unknown'}</div>
      <DaysField label="Recovery window" range={waitingPeriods} value={days} onChange={setDays} />
    </ActionDialog>
  );
}

export function RestoreDialog({ secret, onClose }: SecretDialogProps) {
  return (
    <ActionDialog
      title={`Restore ${nameOfSubject(secret)}?`}
      submit="Restore secret"
      done={`The secret ${nameOfSubject(secret)} is restored.`}
      calls={[secretCall('RestoreSecret', { SecretId: secret.arn })]}
      onClose={onClose}
    >
      <div>Its deletion is canceled, and all its versions can be read again.</div>
    </ActionDialog>
  );
}

function settingsOf({ Description = '', KmsKeyId = defaultKey }: Partial<SecretMetadata>) {
  return { 'the description': Description, 'the key': KmsKeyId };
}

export function EditDialog({ secret, metadata, onClose }: SecretDialogProps & { metadata: SecretMetadata }) {
  const { client } = useSession();
  const { ARN, Name, Description = '', KmsKeyId = defaultKey } = metadata;
  const [description, setDescription] = useState(Description);
  const [key, setKey] = useState(KmsKeyId === defaultKey ? undefined : KmsKeyId);
  const chosen = chosenKey(key) ?? defaultKey;
  const overwrite = useOverwrite(settingsOf(metadata), async () => settingsOf(await describeSecret(client, ARN)));
  const edited = overwrite.edited(settingsOf({ Description: description, KmsKeyId: chosen }));
  const changes = { Description: edited['the description'], KmsKeyId: edited['the key'] };
  const unchanged = Object.keys(edited).length === 0 ? 'Nothing has changed.' : undefined;
  return (
    <ActionDialog
      {...overwrite.sets(edited)}
      title={`Edit description and key of ${Name}`}
      submit="Save"
      done={`The secret ${Name} is saved.`}
      calls={[secretCall('UpdateSecret', { SecretId: ARN, ...changes })]}
      blocked={descriptionError(description, maxDescriptionLength) ?? keyError(key) ?? unchanged}
      onClose={onClose}
    >
      <DescriptionField maxLength={maxDescriptionLength} value={description} onChange={setDescription} />
      <KeyField defaultKey={defaultKey} value={key} onChange={setKey} />
      {chosen !== KmsKeyId && <StrandedNotice secret={secret} />}
      {chosen !== KmsKeyId && (
        <Alert type="warning">
          The existing versions stay under the old key. To depend only on the new key, store a new value afterward.
        </Alert>
      )}
    </ActionDialog>
  );
}
