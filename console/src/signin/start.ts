import { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { importCredential } from '../api/sigv4';
import { defaultRegion } from '../session/regions';
import { beginSession } from '../session/store';

const longestSessionMs = 60 * 60_000;

export interface Secrets {
  accessKeyId: string;
  secretAccessKey: string;
  sessionToken?: string;
  /** RFC 3339 */
  expiration?: string;
}

/** Checks a credential with the cluster, and signs in with it. */
export async function startSession({ accessKeyId, secretAccessKey, sessionToken, expiration }: Secrets): Promise<void> {
  const credential = await importCredential(accessKeyId, secretAccessKey, sessionToken);
  const caller = await new Client(defaultRegion, credential).query('sts', 'GetCallerIdentity', {});
  const identity = { arn: caller.text('Arn'), account: caller.text('Account'), userId: caller.text('UserId') };
  const remaining = expiration ? Date.parse(expiration) - serverNow() : Infinity;
  const endsAt = Date.now() + Math.min(remaining, longestSessionMs);
  beginSession({ id: crypto.randomUUID(), credential, identity, endsAt });
}
