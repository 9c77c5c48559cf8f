import { useMemo, useState } from 'react';
import { href, useQuery } from '../shell/router';
import { CliCommand } from '../ui/CliCommand';
import { visible } from '../ui/format';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { parseDeparture } from './departure';
import { DepartureReport } from './DepartureReport';
import { KnownKeysOfPerson } from './KnownKeys';
import { userCommand } from './lookup';
import { RemainingAccess } from './RemainingAccess';
import { StaleMembers } from './StaleMembers';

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
        applications={(access) => <KnownKeysOfPerson who={who} {...access} />}
      />
      {who.length > 0 && <CliCommand command={who.map((each) => userCommand('report', each)).join('\n')} expanded />}
    </Page>
  );
}
