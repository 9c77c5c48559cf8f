import Alert from '@cloudscape-design/components/alert';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import type { Entity } from '../iam/api';
import { teamName } from '../iam/layout';
import { memberFacts } from '../iam/members';
import { NotChecked } from '../keys/NotChecked';
import { failed, forbidden } from '../keys/unchecked';
import { Lines } from '../policy/Lines';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { kmsdCli } from '../ui/cli';
import { visible } from '../ui/format';
import { Loading } from '../ui/Loaded';
import { useNotify } from '../ui/notifications';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import { ChangeDialog } from './ChangeDialog';
import { KnownKeys } from './KnownKeys';
import { Caveats } from './matches';
import { removeTeam } from './removal';
import { readDependents } from './report';

const reportAction = 'cloudtrail:LookupEvents';
const checked = 'keys that the team owns or alone administers, and rotations that act with its rights';

/** It does not hold up the removal, which may be urgent. */
function Dependents({ role }: { role: Entity }) {
  const { client } = useSession();
  const may = useMay([reportAction]);
  const allowed = may(reportAction);
  const { data, error, loading } = useLoad(
    async (signal) => (allowed ? readDependents(client, role.id, signal) : undefined),
    [client, role.id, allowed],
  );
  if (may.loading || loading) return <Loading what="what depends on the team" />;
  if (!data) return <NotChecked unchecked={[error ? failed(checked, error) : forbidden(checked)]} />;
  const lines = data.dependents.map(({ arn, effect }) => (
    <>
      <ResourceLink arn={arn} />: {visible(effect)}
    </>
  ));
  return (
    <SpaceBetween size="m">
      {lines.length > 0 && (
        <Alert type="warning" header="These depend on the team">
          <Lines items={lines} />
        </Alert>
      )}
      <Caveats header="Not checked" items={data.notChecked} />
    </SpaceBetween>
  );
}

export function RemoveTeamDialog({ role, onClose }: { role: Entity; onClose: () => void }) {
  const session = useSession();
  const notify = useNotify();
  const [status, setStatus] = useState<string>();
  const name = teamName(role.name);
  const change = async () => {
    await removeTeam(session, role, setStatus).finally(() => setStatus(undefined));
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
      <KnownKeys wanted={({ roleId }) => roleId === role.id} />
      <Dependents role={role} />
      {status && <Alert>{status}</Alert>}
    </ChangeDialog>
  );
}
