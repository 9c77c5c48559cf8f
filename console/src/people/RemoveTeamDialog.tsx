import Alert from '@cloudscape-design/components/alert';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import { useCallback, useState } from 'react';
import type { Client } from '../api/client';
import { unlessMissing, type Entity } from '../iam/api';
import { teamDetails } from '../iam/details';
import { teamName } from '../iam/layout';
import { memberFacts } from '../iam/members';
import type { Runner } from '../iam/runBy';
import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import { useNotify } from '../ui/notifications';
import { useLoad } from '../ui/useLoad';
import { changedMeanwhile } from '../ui/useOverwrite';
import type { Write } from '../ui/useWrites';
import { ChangeDialog } from './ChangeDialog';
import { Dependents } from './Dependents';
import { KnownKeys } from './KnownKeys';
import { removeTeam } from './removal';

/** Names the members and prefixes of a team, as far as the user may read them. */
async function partsOf(client: Client, role: Entity): Promise<string[]> {
  const { members, prefixes = [] } = (await unlessMissing(teamDetails(client, role))) ?? {};
  return [...(members ? members.split(', ') : []), ...prefixes.map(({ name, region }) => `${name} in ${region}`)];
}

export function RemoveTeamDialog({ role, onClose }: { role: Entity; onClose: () => void }) {
  const session = useSession();
  const notify = useNotify();
  const [status, setStatus] = useState<string>();
  const name = teamName(role.name);
  const runsIt = useCallback(({ roleId }: Runner) => roleId === role.id, [role.id]);
  const { client } = session;
  const { data: seen } = useLoad(() => partsOf(client, role), [client, role]);
  const change = async (write: Write) => {
    // Only additions count, because an earlier attempt may have removed some.
    if (seen && (await partsOf(client, role)).some((part) => !seen.includes(part)))
      throw changedMeanwhile(['the members or prefixes']);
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
