import { ConsoleLogin, CreateConsoleLink } from '../api/admin.gen';
import { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { importCredential } from '../api/sigv4';
import { defaultRegion } from '../session/regions';
import type { Secrets } from '../session/storage';
import { beginSession } from '../session/store';

const longestSessionMs = 60 * 60_000;

const exchangeTimeoutMs = 5000;
/** Allows for the error of serverNow. */
const clockMarginMs = 5000;

function credentialOf({ accessKeyId, secretAccessKey, sessionToken }: Secrets) {
  return importCredential(accessKeyId, secretAccessKey, sessionToken);
}

function remainingMs({ expiration }: Secrets): number {
  return expiration ? Date.parse(expiration) - serverNow() : Infinity;
}

/** Gets a session of an hour with the same rights. That needs a quorum, which signing in must not. */
async function exchange(client: Client): Promise<Secrets | undefined> {
  const options = { signal: AbortSignal.timeout(exchangeTimeoutMs) };
  try {
    const { token } = await client.admin(CreateConsoleLink, {}, options);
    return await new Client(defaultRegion).admin(ConsoleLogin, { token }, options);
  } catch {
    return undefined;
  }
}

/** Checks a credential with the cluster, and signs in with it. */
export async function startSession(given: Secrets): Promise<void> {
  const client = new Client(defaultRegion, await credentialOf(given));
  const caller = await client.query('sts', 'GetCallerIdentity', {});
  const identity = { arn: caller.text('Arn'), account: caller.text('Account'), userId: caller.text('UserId') };
  const brief = given.sessionToken && remainingMs(given) <= longestSessionMs + clockMarginMs;
  const storable = brief ? given : await exchange(client);
  const used = storable ?? given;
  const endsAt = Date.now() + Math.min(remainingMs(used), longestSessionMs);
  beginSession({ id: crypto.randomUUID(), credential: await credentialOf(used), identity, endsAt, storable });
}
