import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useCallback } from 'react';
import type { Client } from '../api/client';
import { callsAtOnce, listAll } from '../iam/api';
import { revokeCommand } from '../iam/CredentialCommands';
import { handedOver, type Runner, type TeamApp } from '../iam/runBy';
import { NotChecked } from '../keys/NotChecked';
import { failed, forbidden } from '../keys/unchecked';
import { Lines } from '../policy/Lines';
import { useSession } from '../session/context';
import { permitted } from '../session/permitted';
import { kmsdCli } from '../ui/cli';
import { Code } from '../ui/Code';
import { Loading } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import type { Who } from './lookup';
import { readTeams } from './report';

const checked = 'applications whose access keys they may have seen';
const teamsUnknown =
  'Their teams are unknown, so the applications of all teams are listed. Skip the teams to which they never belonged.';

/** `created` has the times of its access keys, unless they could not be listed. */
type App = TeamApp & { created?: number[] };

type Wanted = (runner: Runner) => boolean;

export interface AccessEnd {
  /** When their access has ended. Later keys do not count. */
  ended?: string;
  /** Is set while the report may still find that time. */
  searching?: boolean;
}

async function loadApps(
  client: Client,
  account: string,
  wanted: Wanted,
  signal: AbortSignal,
): Promise<App[] | undefined> {
  const apps: App[] | undefined = (await handedOver(client, account, signal))?.filter(wanted);
  const listable = await permitted(
    client,
    apps ?? [],
    ({ arn }) => ({ action: 'iam:ListAccessKeys', resource: arn }),
    signal,
  );
  const addKeys = async (app: App) => {
    const keys = await listAll(client, 'ListAccessKeys', 'AccessKeyMetadata', { UserName: app.name }, signal);
    app.created = keys.map((key) => Date.parse(key.text('CreateDate')));
  };
  for (let start = 0; start < listable.length; start += callsAtOnce)
    await Promise.allSettled(listable.slice(start, start + callsAtOnce).map(addKeys));
  return apps;
}

function AppLines({ apps }: { apps: App[] }) {
  const lines = apps.map(({ arn, name, team }) => (
    <>
      <ResourceLink arn={arn} text={name} />, run by team {team}
    </>
  ));
  return <Lines items={lines} />;
}

/** Warns of the applications of some teams, whose access keys outlast a membership. */
export function KnownKeys({ wanted, note, ended, searching }: { wanted: Wanted; note?: string } & AccessEnd) {
  const { client, identity } = useSession();
  const {
    data: apps,
    error,
    loading,
  } = useLoad((signal) => loadApps(client, identity.account, wanted, signal), [client, identity.account, wanted]);
  if (loading) return <Loading what="the applications" />;
  if (!apps) return <NotChecked unchecked={[error ? failed(checked, error) : forbidden(checked)]} />;
  const revoked = apps.filter(({ created }) => created?.every((time) => ended && time > Date.parse(ended)));
  const known = apps.filter((app) => !revoked.includes(app));
  if (apps.length === 0) return null;
  return (
    <SpaceBetween size="m">
      {known.length > 0 && (
        <Alert type="warning" header="They may have seen the access keys of these applications">
          {note && <p>{note}</p>}
          <AppLines apps={known} />
          The keys keep working. Run each command, and restart the application with that file:
          <Code text={known.map(({ name }) => revokeCommand(name)).join('\n')} label="Commands that replace the keys" />
          {searching && (
            <Box variant="small">The report is still loading, and may find that some are already replaced.</Box>
          )}
        </Alert>
      )}
      {revoked.length > 0 && (
        <Alert header="These applications have no access key from the time of their access">
          <AppLines apps={revoked} />
          Check what any earlier key has set up:
          <Code text={revoked.map(({ name }) => kmsdCli(['user', 'report', name])).join('\n')} label="Reports" />
        </Alert>
      )}
    </SpaceBetween>
  );
}

/** Is KnownKeys for the present and former teams of a person. If those are unknown, it covers all teams. */
export function KnownKeysOfPerson({ who, ...access }: { who: Who[] } & AccessEnd) {
  const { client } = useSession();
  const user = who.length === 1 ? who[0]?.user : undefined; // The teams of subjects are never known.
  const { data: teams, loading } = useLoad(
    async (signal) => (user ? readTeams(client, user, signal) : undefined),
    [client, user],
  );
  const wanted = useCallback(({ team }: Runner) => teams?.names.includes(team.toLowerCase()) ?? true, [teams]);
  if (loading) return <Loading what="the applications" />;
  if (!teams) return <KnownKeys wanted={wanted} note={teamsUnknown} {...access} />;
  if (teams.names.length + teams.notChecked.length === 0) return null;
  return (
    <SpaceBetween size="m">
      {teams.names.length > 0 && <KnownKeys wanted={wanted} {...access} />}
      {teams.notChecked.length > 0 && <Alert type="warning">{teams.notChecked.join(' ')}</Alert>}
    </SpaceBetween>
  );
}
