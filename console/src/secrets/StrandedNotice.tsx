import Alert from '@cloudscape-design/components/alert';
import type { Client } from '../api/client';
import { useSession } from '../session/context';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import { describeIfAllowed, shortKeyName } from '../values/KeyName';
import { currentVersion, type Secret } from './api';

/** Returns the newest key of the current version, if none of its keys is enabled. */
async function neededKey(client: Client, { arn, offers }: Secret, signal: AbortSignal): Promise<string | undefined> {
  if (!offers('secretsmanager:ListSecretVersionIds')) return undefined;
  const { KmsKeyIds: ids = [] } = (await currentVersion(client, arn, signal)) ?? {};
  if (ids.includes('DefaultEncryptionKey')) return undefined;
  const keys = await Promise.all(ids.map((id) => describeIfAllowed(client, id, signal)));
  return keys.every((key) => key && key.KeyState !== 'Enabled') ? ids[0] : undefined;
}

/** Warns of a value that no key decrypts. Its keys can differ from the one that the secret names for new values. */
export function StrandedNotice({ secret }: { secret: Secret }) {
  const { client } = useSession();
  const { data: key } = useLoad((signal) => neededKey(client, secret, signal), [client, secret]);
  if (!key) return null;
  return (
    <Alert type="error" header="The current value cannot be read">
      It needs the key <ResourceLink arn={key} text={shortKeyName(key)} />, which is not enabled. Choosing another key
      does not change that. Enable the key, or store a new value under another one.
    </Alert>
  );
}
