import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { PersonMatch } from '../api/admin.gen';
import type { Client } from '../api/client';
import { pathOf } from '../iam/layout';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { visible } from '../ui/format';
import { Loading } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import { useModal } from '../ui/useModal';
import { BlockMatchDialog } from './blockDialogs';
import type { Departure } from './departure';
import { awaitCopies, findPerson, includes, type Found } from './lookup';
import { Caveats, MatchList, nameOf } from './matches';
import { RemovePersonDialog } from './RemovePersonDialog';

const actions = ['kmsd:ListBlockedSubjects', 'kmsd:BlockSubject', 'iam:DeleteUser'];

/** The warnings concern the chosen matches. So a subject that only the administrator selected is looked up too. */
async function lookUp(client: Client, { name, who }: Departure, signal: AbortSignal): Promise<Found> {
  const { issuer, subject = name } = who.findLast((each) => each.subject) ?? {};
  await awaitCopies();
  const byName = await findPerson(client, { name, issuer }, signal);
  if (subject === name || byName.matches.some(({ chosen }) => chosen)) return byName;
  const bySubject = await findPerson(client, { name: subject, issuer, exact: true }, signal);
  return {
    matches: [...byName.matches, ...bySubject.matches.filter((match) => !includes(byName.matches, match))],
    warnings: bySubject.warnings,
    notSearched: bySubject.notSearched ?? byName.notSearched,
  };
}

/** Lists the users and the subjects that a person's name can mean and that have access now, and offers to end it. */
export function RemainingAccess({ departure, reload }: { departure: Departure; reload: () => void }) {
  const { client } = useSession();
  const { name, who } = departure;
  const may = useMay(actions);
  const [dialog, open] = useModal(reload);
  const { data: found } = useLoad((signal) => lookUp(client, departure, signal), [client, departure]);
  if (!found || may.loading) return <Loading what="who still has access" />;

  const action = (match: PersonMatch) => {
    const { user, arn = '' } = match;
    if (user && !arn.endsWith(`:user${pathOf('user')}${nameOf(match)}`))
      return <ResourceLink arn={arn} text="Open the user to deactivate its access keys" />;
    if (!may(user ? 'iam:DeleteUser' : 'kmsd:BlockSubject')) return 'Ask an administrator to end this access.';
    const verb = user ? 'Remove' : 'Block';
    const confirm = (onClose: () => void) =>
      user ? (
        <RemovePersonDialog person={{ id: user, arn, name: nameOf(match) }} departure={departure} onClose={onClose} />
      ) : (
        <BlockMatchDialog match={match} departure={departure} onClose={onClose} />
      );
    return (
      <Button ariaLabel={`${verb} ${nameOf(match)}`} onClick={() => open(confirm)}>
        {verb}
      </Button>
    );
  };

  const remaining = found.matches.filter(({ blocked }) => !blocked);
  const usesProvider = [...who, ...found.matches].some(({ subject }) => subject);
  const neverSeen = who.some((each) => each.subject === name && !includes(found.matches, each));
  const again = <Button onClick={reload}>Search again</Button>;
  return (
    <SpaceBetween size="l">
      {remaining.length > 0 && (
        <div role="alert">
          <Alert type="warning" header={`These ${may('kmsd:ListBlockedSubjects') ? '' : 'may '}still have access`}>
            End the access of each one that is this person. Anyone can claim an unverified name.
            <MatchList matches={remaining} action={action} />
          </Alert>
        </div>
      )}
      {usesProvider && <Caveats header="They may have another subject" items={found.warnings} action={again} />}
      <Caveats
        header="Other access may remain, because this was not searched"
        items={found.notSearched}
        action={again}
      />
      {neverSeen && !found.notSearched && (
        <Alert type="warning" header="The audit log has no call by this subject">
          If {visible(name)} has signed in, check the spelling and the issuer.
        </Alert>
      )}
      {dialog}
    </SpaceBetween>
  );
}
