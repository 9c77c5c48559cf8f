import Alert from '@cloudscape-design/components/alert';
import { ListMembers } from '../api/admin.gen';
import { usePolled } from '../cluster/usePolled';
import { useMay } from '../session/useMay';
import { visible } from '../ui/format';
import { Time } from '../ui/Time';

const actions = ['kmsd:ListMembers'];

/** Warns an operator of members that are cut off and may serve stale reads, and so still accept the person. */
export function StaleMembers() {
  const may = useMay(actions);
  const { data } = usePolled(ListMembers, may('kmsd:ListMembers'), 15_000);
  return data?.members
    ?.filter(({ staleReadsUntil }) => staleReadsUntil)
    .map(({ memberId, name, staleReadsUntil }) => (
      <Alert key={memberId} type="warning" header={`The member ${visible(name || memberId)} is unreachable`}>
        If it is running, it may serve stale reads to this person until <Time value={staleReadsUntil} />. Reconnect it,
        or run kmsd stale-reads stop on its host, before you rotate what they could read.
      </Alert>
    ));
}
