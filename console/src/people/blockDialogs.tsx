import { useSession } from '../session/context';
import { visible } from '../ui/format';
import { blockScope, blocksRoute, useBlock, type Block } from './blocks';
import { ChangeDialog } from './ChangeDialog';
import { departureHref, type Departure } from './departure';
import { userCommand, type Match } from './lookup';
import { MatchText } from './matches';

interface Props {
  match: Match;
  /** The report to which the subject is added. */
  departure: Departure;
  onClose: () => void;
}

export function BlockMatchDialog({ match, departure, onClose }: Props) {
  const { account } = useSession().identity;
  const block = useBlock(departure);
  return (
    <ChangeDialog
      title="Block this subject?"
      submit="Block"
      command={userCommand('block', match)}
      report={departureHref(departure, [match])}
      change={() => block([match]).then(onClose)}
      onClose={onClose}
    >
      <MatchText match={match} />
      <div>This ends its sessions, and refuses new sign-ins. {blockScope(account)}</div>
    </ChangeDialog>
  );
}

export function UnblockDialog({ block: { issuer, subject, email }, onClose }: { block: Block; onClose: () => void }) {
  const { client } = useSession();
  const change = () => client.admin('POST', `${blocksRoute}/removal`, { issuer, subject }).then(onClose);
  return (
    <ChangeDialog
      title={`Unblock ${visible(email || subject)}?`}
      submit="Unblock"
      command={userCommand('unblock', { issuer, subject })}
      change={change}
      onClose={onClose}
    >
      <div>They can sign in again. Their earlier sessions stay invalid.</div>
    </ChangeDialog>
  );
}
