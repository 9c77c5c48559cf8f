import Alert from '@cloudscape-design/components/alert';
import Link from '@cloudscape-design/components/link';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { WhoCanUse } from '../../policy/WhoCanUse';
import { useSession } from '../../session/context';
import { useLoad } from '../../ui/useLoad';
import { getPolicy } from '../api';
import { managementActions, typeOf } from '../kinds';
import { keyHref } from '../links';
import { Shares } from '../shares/Shares';
import type { Key, KeyProps } from '../useKey';

function Everyone({ subject: { metadata, offers } }: { subject: Key }) {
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

export function AccessTab({ subject }: KeyProps) {
  const { metadata, offers } = subject;
  const [changes, setChanges] = useState(0);
  return (
    <SpaceBetween size="l">
      {offers('kms:GetKeyPolicy') && metadata.KeyManager === 'CUSTOMER' && (
        <Shares subject={subject} reload={() => setChanges((count) => count + 1)} />
      )}
      {offers('kmsd:ExplainAccess') ? (
        <Everyone key={changes} subject={subject} />
      ) : (
        <Alert>To see everyone who can use this key, ask for kmsd:ExplainAccess.</Alert>
      )}
      {metadata.KeySpec === 'SYMMETRIC_DEFAULT' && (
        <Alert>
          Those who use this key only by reading a secret or parameter are not listed here. See “Who can read it” for
          each of{' '}
          <Link variant="primary" href={keyHref(metadata.KeyId, { tab: 'dependents' })}>
            the secrets and parameters under this key
          </Link>
          .
        </Alert>
      )}
    </SpaceBetween>
  );
}
