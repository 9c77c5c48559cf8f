import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import type { Write } from '../ui/useWrites';
import { ChangeDialog } from './ChangeDialog';
import { departureHref, type Departure } from './departure';
import { Dependents } from './Dependents';
import { KnownKeysOfPerson } from './KnownKeys';
import { removePerson, type Person } from './removal';
import { useOpenReport } from './useOpenReport';

interface Props {
  person: Person;
  /** The report to which the user is added. */
  departure?: Departure;
  onClose: () => void;
}

export function RemovePersonDialog({ person, departure = { name: person.name, who: [] }, onClose }: Props) {
  const session = useSession();
  const openReport = useOpenReport();
  const who = { user: person.id, arn: person.arn };
  const report = departureHref(departure, [who]);
  const change = async (write: Write) => {
    await removePerson(session, write, person);
    openReport(`The local user ${person.name} is removed.`, report);
    onClose();
  };
  return (
    <ChangeDialog
      title={`Remove ${person.name}?`}
      submit="Remove person"
      command={kmsdCli(['user', 'delete', person.name])}
      report={report}
      change={change}
      onClose={onClose}
    >
      <div>
        This deletes their user with its access keys, memberships and inline policies, and ends their sessions. It
        cannot be undone.
      </div>
      <Dependents id={person.id} noun="person" />
      <KnownKeysOfPerson who={[who]} />
    </ChangeDialog>
  );
}
