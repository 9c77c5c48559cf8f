import Alert from '@cloudscape-design/components/alert';
import { ActionDialog } from '../keys/ActionDialog';
import { useSession } from '../session/context';
import { Time } from '../ui/Time';
import { changedMeanwhile } from '../ui/useOverwrite';
import { listAll, type Entity } from './api';
import { CredentialCommands } from './CredentialCommands';

const stops = 'The key and its console sessions stop working at once.';

const changes = {
  Activate: { Status: 'Active', effect: 'Whoever has the key can use it again.' },
  Deactivate: { Status: 'Inactive', effect: `${stops} It can be activated again.` },
  Delete: { Status: undefined, effect: `${stops} This cannot be undone.` },
};

export type KeyChange = keyof typeof changes;

/** The time is empty if the key was never used, and absent if the user may not know. */
export function LastUse({ time }: { time?: string }) {
  if (time === undefined) return <>Unknown</>;
  return time ? <Time value={time} relative /> : <>No use recorded</>;
}

interface Props {
  user: Entity;
  id: string;
  active: boolean;
  lastUsed?: string;
  /** Is set if the user has no other active access key. */
  isOnlyActive: boolean;
  change: KeyChange;
  onClose: () => void;
}

export function AccessKeyDialog({ user, id, active, lastUsed, isOnlyActive, change, onClose }: Props) {
  const { client, identity } = useSession();
  const { Status, effect } = changes[change];
  const input = { UserName: user.name, AccessKeyId: id, Status };
  const endsOwn = change !== 'Activate' && user.id === identity.userId;
  const needsAnotherKey = endsOwn && !isOnlyActive;
  const deletesInactive = change === 'Delete' && !active;
  const compare = async () => {
    const keys = await listAll(client, 'ListAccessKeys', 'AccessKeyMetadata', { UserName: user.name });
    const activeIds = keys.filter((key) => key.text('Status') === 'Active').map((key) => key.text('AccessKeyId'));
    if (deletesInactive && activeIds.includes(id)) throw changedMeanwhile(['the status']);
    if (needsAnotherKey && activeIds.every((other) => other === id))
      throw new Error('This has become your only active access key. Close this dialog to see that, and start again.');
  };
  return (
    <ActionDialog
      title={`${change} ${id}?`}
      submit={`${change} access key`}
      done={`The access key ${id} is ${change.toLowerCase()}d.`}
      calls={[{ service: 'iam', operation: Status ? 'UpdateAccessKey' : 'DeleteAccessKey', input }]}
      before={needsAnotherKey || deletesInactive ? compare : undefined}
      onClose={onClose}
    >
      {endsOwn && isOnlyActive && (
        <Alert type="warning" header="This locks you out">
          It is your only active access key. Only another administrator can let you in again. Issue a new one first.
        </Alert>
      )}
      <div>
        {effect} {change !== 'Activate' && 'Role sessions that it has started stay valid until they expire.'}
      </div>
      <div>
        Last use: <LastUse time={lastUsed} />
      </div>
      {change !== 'Activate' && <CredentialCommands entity={user} />}
    </ActionDialog>
  );
}
