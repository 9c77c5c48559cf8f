import { useMemo, useState } from 'react';
import { href, useQuery } from '../shell/router';
import { CliCommand } from '../ui/CliCommand';
import { visible } from '../ui/format';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { parseDeparture, type Departure } from './departure';
import { DepartureReport } from './DepartureReport';
import { KnownKeysOfTeams, useTeams, type AccessEnd } from './KnownKeys';
import { userCommand } from './lookup';
import { RemainingAccess } from './RemainingAccess';
import { StaleMembers } from './StaleMembers';

function Applications({ departure: { who, formerTeams }, ...access }: { departure: Departure } & AccessEnd) {
  const teams = useTeams(who.length === 1 ? who[0] : undefined);
  return !teams.loading && <KnownKeysOfTeams teams={teams.data ?? formerTeams} {...access} />;
}

/** Shows what remains to be done when a person leaves, before or after their access has ended. */
export default function DeparturePage() {
  const [query] = useQuery();
  const departure = useMemo(() => parseDeparture(query), [query]);
  const { name, who } = departure;
  const [round, setRound] = useState(0);
  const reload = () => setRound((previous) => previous + 1);
  const key = `${round} ${query.toString()}`;
  return (
    <Page
      title={`What ${visible(name || 'this person')} leaves behind`}
      parents={[{ text: 'People', href: href('/users') }]}
      description="Keep this page's address to check again later."
      actions={<RefreshButton onClick={reload} />}
    >
      {name && <RemainingAccess key={`access ${key}`} departure={departure} reload={reload} />}
      <StaleMembers />
      <DepartureReport
        key={`report ${key}`}
        who={who}
        applications={(access) => <Applications departure={departure} {...access} />}
      />
      {who.length > 0 && <CliCommand command={who.map((each) => userCommand('report', each)).join('\n')} expanded />}
    </Page>
  );
}
