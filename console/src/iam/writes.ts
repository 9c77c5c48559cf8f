import type { Client } from '../api/client';
import { ApiError } from '../api/errors';
import type { Xml } from '../api/xml';
import type { Call } from '../keys/api';

/** Tells the calls of one change apart, as in "AddUserToGroup (bob, team-shop)". */
export function callName({ operation, input }: Call): string {
  const names = Object.entries(input)
    .filter(([member]) => /(Name|Id|Arn)$/.test(member))
    .map(([, value]) => String(value).replace(/.*\//, ''));
  return names.length > 0 ? `${operation} (${names.join(', ')})` : operation;
}

/** Sends a write of IAM. If a lock's signal ends it, its outcome is unknown, as after any other timeout. */
export async function sendWrite(
  client: Client,
  { operation, input }: Call,
  options: { invocationId?: string; signal?: AbortSignal },
): Promise<Xml> {
  try {
    return await client.query('iam', operation, input, options);
  } catch (error) {
    throw error === options.signal?.reason ? new ApiError('NetworkError', 'The request timed out.') : error;
  }
}
