import { WhoCanUse } from '../../policy/WhoCanUse';
import { useSession } from '../../session/context';
import { useLoad } from '../../ui/useLoad';
import { getPolicy } from '../api';
import { managementActions, typeOf } from '../kinds';
import type { KeyProps } from '../useKey';

export function AccessTab({ subject: { metadata, offers } }: KeyProps) {
  const { client } = useSession();
  const readable = offers('kms:GetKeyPolicy');
  const policy = useLoad(
    async (signal) => (readable ? getPolicy(client, metadata.Arn, signal) : undefined),
    [client, metadata.Arn, readable],
  );
  const { actions } = typeOf(metadata);
  return (
    <WhoCanUse resource={metadata.Arn} noun="key" actions={[...actions, ...managementActions]} policy={policy.data} />
  );
}
