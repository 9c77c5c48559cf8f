import Alert from '@cloudscape-design/components/alert';
import Link from '@cloudscape-design/components/link';
import type { PersonMatch } from '../api/admin.gen';
import { findPerson, idOf } from '../people/lookup';
import { MatchList, nameOf } from '../people/matches';
import { useSession } from '../session/context';
import { href, useQuery } from '../shell/router';
import { useLoad } from '../ui/useLoad';
import { personFields, textsOf } from './Filters';

/** Names whoever may be the person of a search, but is not matched by it. It is only a hint, and shows no errors. */
export function OtherMatches() {
  const { client } = useSession();
  const [query] = useQuery();
  const { email, subject, issuer, userId } = textsOf(personFields, query);
  const name = email ?? subject ?? userId;
  const found = useLoad(async (signal) => (name ? findPerson(client, { name }, signal) : undefined), [client, name]);

  const isSearched = (match: PersonMatch) => {
    if (match.user) return match.match === 'user' && name === userId;
    if (issuer && idOf(match) !== idOf({ ...match, issuer })) return false;
    if (subject) return match.subject === subject;
    return email !== undefined && match.email?.toLowerCase() === email.toLowerCase();
  };
  const link = (match: PersonMatch) => {
    const person = { email: undefined, userId: match.user, issuer: match.issuer, subject: match.subject };
    return (
      <Link
        href={href('/audit', { ...Object.fromEntries(query), ...person })}
        ariaLabel={`View calls of ${nameOf(match)}`}
      >
        View calls
      </Link>
    );
  };
  const others = found.data?.matches.filter((match) => !isSearched(match)) ?? [];
  if (others.length === 0) return null;
  return (
    <Alert header="The search leaves out these, which may be the same person">
      <MatchList matches={others} action={link} />
    </Alert>
  );
}
