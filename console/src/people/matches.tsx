import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import type { ReactNode } from 'react';
import type { PersonMatch } from '../api/admin.gen';
import { Lines } from '../policy/Lines';
import { formatTime, visible } from '../ui/format';
import type { Who } from './lookup';

export const nameOf = ({ subject, arn = '' }: Who) => visible(subject ?? arn.slice(arn.lastIndexOf('/') + 1));

/** Says who a match is, and how far that is verified. */
export function MatchText({ match }: { match: PersonMatch }) {
  const { user, issuer, email, sessionName, clients, lastSignIn, blocked } = match;
  const showsSessionName = match.match === 'unverified' || !email;
  const details = [
    email && `Verified address ${email}`,
    issuer,
    clients && `Client ${clients.join(' and ')}`,
    lastSignIn && `Last seen ${formatTime(lastSignIn)}`,
    match.match === 'similar' && 'Only a similar name',
    blocked && 'Already blocked',
  ];
  return (
    <span className="wrap">
      {user ? 'Local user' : 'Subject'} <strong>{nameOf(match)}</strong>
      {showsSessionName && sessionName && `, with the unverified name ${visible(sessionName)}`}{' '}
      <Box variant="small" display="block">
        {visible(details.filter(Boolean).join(' · '))}
      </Box>
    </span>
  );
}

export function MatchList({ matches, action }: { matches: PersonMatch[]; action: (match: PersonMatch) => ReactNode }) {
  const item = (match: PersonMatch) => (
    <Box padding={{ top: 'xs' }}>
      <MatchText match={match} />
      {action(match)}
    </Box>
  );
  return <Lines items={matches.map(item)} />;
}

/** Shows the server's sentences as a warning, if there are any. */
export function Caveats({ header, items = [], action }: { header: string; items?: string[]; action?: ReactNode }) {
  if (items.length === 0) return null;
  return (
    <Alert type="warning" header={header} action={action}>
      <Lines items={items.map(visible)} />
    </Alert>
  );
}
