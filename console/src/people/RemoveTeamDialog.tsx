import Alert from '@cloudscape-design/components/alert';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import { useCallback, useState } from 'react';
import type { Entity } from '../iam/api';
import { teamName } from '../iam/layout';
import { memberFacts } from '../iam/members';
import type { Runner } from '../iam/runBy';
import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import { useNotify } from '../ui/notifications';
import type { Write } from '../ui/useWrites';
import { ChangeDialog } from './ChangeDialog';
import { Dependents } from './Dependents';
import { KnownKeys } from './KnownKeys';
import { removeTeam } from './removal';

export function RemoveTeamDialog({ role, onClose }: { role: Entity; onClose: () => void }) {
  const session = useSession();
  const notify = useNotify();
  const [status, setStatus] = useState<string>();
  const name = teamName(role.name);
  const runsIt = useCallback(({ roleId }: Runner) => roleId === role.id, [role.id]);
  const change = async (write: Write) => {
    await removeTeam(session, write, role, setStatus).finally(() => setStatus(undefined));
    notify('success', `The team ${name} is removed.`);
    onClose();
  };
  return (
    <ChangeDialog
      title={`Remove the team ${name}?`}
      submit="Remove team"
      command={kmsdCli(['team', 'delete', name])}
      change={change}
      onClose={onClose}
    >
      <div>
        Its members lose its rights at once. Their users, and the keys, secrets and parameters, stay. So do credentials
        that they created, and their sessions of other roles.
      </div>
      <KeyValuePairs columns={2} items={memberFacts(role)} />
      <KnownKeys wanted={runsIt} />
      <Dependents id={role.id} noun="team" />
      {status && <Alert>{status}</Alert>}
    </ChangeDialog>
  );
}
