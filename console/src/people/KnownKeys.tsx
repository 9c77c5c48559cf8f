import Alert from '@cloudscape-design/components/alert';
import { listAll, unlessMissing } from '../iam/api';
import { revokeCommand } from '../iam/CredentialCommands';
import { pathOf, teamName } from '../iam/layout';
import { handedOver, type Runner } from '../iam/runBy';
import { NotChecked } from '../keys/NotChecked';
import { failed, forbidden } from '../keys/unchecked';
import { Lines } from '../policy/Lines';
import { useSession } from '../session/context';
import { permitted } from '../session/permitted';
import { Code } from '../ui/Code';
import { Loading } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import type { Who } from './lookup';

const checked = 'applications whose access keys they may have seen';

/** Warns of the applications of some teams, because their access keys outlast a membership. */
export function KnownKeys({ wanted }: { wanted: (runner: Runner) => boolean }) {
  const { client, identity } = useSession();
  const { data, error, loading } = useLoad(
    (signal) => handedOver(client, identity.account, signal),
    [client, identity.account],
  );
  if (loading) return <Loading what="the applications" />;
  if (!data) return <NotChecked unchecked={[error ? failed(checked, error) : forbidden(checked)]} />;
  const apps = data.filter(wanted);
  const lines = apps.map(({ arn, name, team }) => (
    <>
      <ResourceLink arn={arn} text={name} />, run by team {team}
    </>
  ));
  if (lines.length === 0) return null;
  return (
    <Alert type="warning" header="They may have seen the access keys of these applications">
      <Lines items={lines} />
      The keys keep working. Run each command, and restart the application with that file:
      <Code text={apps.map(({ name }) => revokeCommand(name)).join('\n')} label="Commands that replace the keys" />
    </Alert>
  );
}

/** Is KnownKeys for a person. If their teams are unknown, it covers all. */
export function KnownKeysOfTeams({ teams }: { teams?: string[] }) {
  if (teams?.length === 0) return null;
  return <KnownKeys wanted={({ team }) => teams?.some((name) => name.toLowerCase() === team.toLowerCase()) ?? true} />;
}

/** Loads the teams of a local user. They are unknown for a subject or a deleted user, and without permission. */
export function useTeams({ user, arn }: Who = {}) {
  const { client } = useSession();
  return useLoad(
    async (signal) => {
      if (!arn) return undefined;
      const actions = ['iam:GetUser', 'iam:ListGroupsForUser'];
      const allowed = await permitted(client, actions, (action) => ({ action, resource: arn }), signal);
      if (allowed.length < actions.length) return undefined;
      const named = { UserName: arn.replace(/.*\//, '') };
      const current = await unlessMissing(client.query('iam', 'GetUser', named, { signal }));
      if (current?.child('User').text('UserId') !== user) return undefined;
      const groups = await listAll(client, 'ListGroupsForUser', 'Groups', named, signal);
      return groups
        .filter((group) => group.text('Path') === pathOf('team'))
        .map((group) => teamName(group.text('GroupName')));
    },
    [client, user, arn],
  );
}
