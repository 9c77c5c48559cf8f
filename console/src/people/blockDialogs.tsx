import type { BlockedSubject, PersonMatch } from '../api/admin.gen';
import { useSession } from '../session/context';
import { visible } from '../ui/format';
import { useNotify } from '../ui/notifications';
import type { Write } from '../ui/useWrites';
import { blockScope, unblock, useBlock } from './blocks';
import { ChangeDialog } from './ChangeDialog';
import { departureHref, type Departure } from './departure';
import { userCommand } from './lookup';
import { MatchText, nameOf } from './matches';

interface Props {
  match: PersonMatch;
  /** The report to which the subject is added. */
  departure: Departure;
  onClose: () => void;
}

export function BlockMatchDialog({ match, departure, onClose }: Props) {
  const { account } = useSession().identity;
  const block = useBlock(departure);
  return (
    <ChangeDialog
      title={`Block ${visible(nameOf(match))}?`}
      submit="Block"
      command={userCommand('block', match)}
      report={departureHref(departure, [match])}
      change={(write) => block(write, [match]).then(onClose)}
      onClose={onClose}
    >
      <MatchText match={match} />
      <div>This ends its sessions, and refuses new sign-ins. {blockScope(account)}</div>
    </ChangeDialog>
  );
}

export function UnblockDialog({ block, onClose }: { block: BlockedSubject; onClose: () => void }) {
  const { client } = useSession();
  const notify = useNotify();
  const { issuer, subject, email } = block;
  const name = visible(email || subject);
  const change = async (write: Write) => {
    await unblock(client, write, block);
    notify('success', <span className="wrap">{name} is unblocked.</span>);
    onClose();
  };
  return (
    <ChangeDialog
      title={`Unblock ${name}?`}
      submit="Unblock"
      command={userCommand('unblock', { issuer, subject })}
      change={change}
      onClose={onClose}
    >
      <div>They can sign in again. Their earlier sessions stay invalid.</div>
    </ChangeDialog>
  );
}
