import { ActionDialog } from '../keys/ActionDialog';
import { Time } from '../ui/Time';
import type { Entity } from './api';
import { CredentialCommands } from './CredentialCommands';

const changes = {
  Activate: { Status: 'Active', effect: 'Whoever has the key can use it again.' },
  Deactivate: {
    Status: 'Inactive',
    effect: 'The key and its console sessions stop working at once. You can activate it again.',
  },
  Delete: {
    Status: undefined,
    effect: 'The key and its console sessions stop working at once. This cannot be undone.',
  },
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
  lastUsed?: string;
  change: KeyChange;
  onClose: () => void;
}

export function AccessKeyDialog({ user, id, lastUsed, change, onClose }: Props) {
  const { Status, effect } = changes[change];
  const input = { UserName: user.name, AccessKeyId: id, Status };
  return (
    <ActionDialog
      title={`${change} ${id}?`}
      submit={`${change} access key`}
      done={`The access key is ${change.toLowerCase()}d.`}
      calls={[{ service: 'iam', operation: Status ? 'UpdateAccessKey' : 'DeleteAccessKey', input }]}
      onClose={onClose}
    >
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
