import { FindPerson, type FindPersonRequest, type FindPersonResponse, type PersonMatch } from '../api/admin.gen';
import type { Client } from '../api/client';
import { toError } from '../api/errors';
import { takeTurn } from '../audit/search';
import { kmsdCli } from '../ui/cli';

/** Names a user by its unique ID and perhaps its ARN, or a subject with its issuer. */
export type Who = Partial<Record<'user' | 'arn' | 'issuer' | 'subject', string>>;

export type Found = FindPersonResponse & { matches: PersonMatch[] };

/** How long another node's record may take to reach the node that searches. */
const copyDelayMs = 1000;

export const awaitCopies = () => new Promise((resolve) => setTimeout(resolve, copyDelayMs));

/** Normalizes an issuer as kms.IssuerKey does. */
function issuerKey(issuer: string): string {
  const name = issuer.replace(/^https?:\/\/|\/$/g, '');
  return name.replace(/^[^/]*/, (host) => host.toLowerCase().replace(/:443$/, ''));
}

export const idOf = ({ user, issuer = '', subject }: Who) => user ?? JSON.stringify([issuerKey(issuer), subject]);

export const includes = (list: Who[], who: Who) => list.some((other) => idOf(other) === idOf(who));

/** Asks whom a name can mean. After a failure it returns the earlier matches, and the reason in notSearched. */
export async function findPerson(client: Client, lookup: FindPersonRequest, signal: AbortSignal): Promise<Found> {
  let found: Found = { matches: [] };
  try {
    do {
      await takeTurn();
      const page = await client.admin(FindPerson, { ...lookup, marker: found.nextMarker }, { signal });
      found = { ...page, matches: page.matches ?? [] };
    } while (found.nextMarker);
    return found;
  } catch (error) {
    return { ...found, notSearched: [...(found.notSearched ?? []), `The audit log: ${toError(error).message}`] };
  }
}

/** Returns the command of kmsd user with a verb, for exactly one user or subject. */
export function userCommand(verb: string, { user, issuer, subject = '' }: Who): string {
  if (user) return kmsdCli(['user', verb, user]);
  return kmsdCli(['user', verb, subject], { exact: true, issuer });
}
