import Box from '@cloudscape-design/components/box';
import Link from '@cloudscape-design/components/link';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { Client } from '../api/client';
import { allowedActions, type KeyMetadata } from '../keys/api';
import { keyHref } from '../keys/links';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';

/** Returns a key's alias or ID, without the rest of its ARN. */
export function shortKeyName(keyId: string): string {
  return keyId.replace(/^arn:([^:]*:){4}(key\/)?/, '');
}

/** Asks first, so that a page leaves no denied call in the audit log. */
export async function describeIfAllowed(client: Client, keyId: string, signal: AbortSignal) {
  const allowed = await allowedActions(client, [{ action: 'kms:DescribeKey', resource: keyId }], signal);
  if (allowed.size === 0) return undefined;
  return (await client.kms<{ KeyMetadata: KeyMetadata }>('DescribeKey', { KeyId: keyId }, { signal })).KeyMetadata;
}

/** Names the key behind a value. Those who may describe it get a link, and a warning if it cannot decrypt. */
export function KeyName({ keyId }: { keyId: string }) {
  const { client, identity } = useSession();
  const { data: key } = useLoad((signal) => describeIfAllowed(client, keyId, signal), [client, keyId]);
  const own = key?.Arn.split(':')[4] === identity.account;
  return (
    <div className="wrap" title={keyId}>
      <div>{key && own ? <Link href={keyHref(key.KeyId)}>{shortKeyName(keyId)}</Link> : shortKeyName(keyId)}</div>
      {/alias\/(?!aws\/)/.test(keyId) && (
        <Box variant="small" display="block">
          For new values. Stored ones keep the key that the alias had then.
        </Box>
      )}
      {key && key.KeyState !== 'Enabled' && (
        <StatusIndicator type="error">Not enabled: it decrypts nothing</StatusIndicator>
      )}
    </div>
  );
}
