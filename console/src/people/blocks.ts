import type { Client } from '../api/client';
import { toError } from '../api/errors';
import { allPages } from '../api/pages';
import { useSession } from '../session/context';
import { navigate } from '../shell/router';
import { useNotify } from '../ui/notifications';
import { departureHref, type Departure } from './departure';
import type { Match } from './lookup';
import { nameOf } from './matches';

export interface Block {
  issuer: string;
  subject: string;
  email?: string;
  blocked: string;
}

export const blocksRoute = '/v1/blocked-subjects';

export function listBlocks(client: Client, signal: AbortSignal): Promise<Block[]> {
  return allPages(async (marker) => {
    const page = await client.admin<{ subjects: Block[]; nextMarker?: string }>(
      'GET',
      blocksRoute,
      { marker },
      { signal },
    );
    return { items: page.subjects, next: page.nextMarker };
  });
}

/** Tries every subject, even if one fails. */
async function blockAll(client: Client, subjects: Match[]): Promise<Block[]> {
  const results = await Promise.allSettled(
    subjects.map(({ issuer, subject, email }) => client.admin<Block>('POST', blocksRoute, { issuer, subject, email })),
  );
  const blocks = results.filter((result) => result.status === 'fulfilled').map(({ value }) => value);
  const failure = results.find((result) => result.status === 'rejected');
  if (!failure) return blocks;
  const error = toError(failure.reason);
  if (blocks.length === 0) throw error;
  throw new Error(`Blocked only ${blocks.map(nameOf).join(', ')}. ${error.message}`);
}

export function blockScope(account: string): string {
  return `A block covers only the account ${account}. Repeat it in any other account that trusts the provider.`;
}

/** Returns a function that blocks subjects, adds them to a report and opens it. */
export function useBlock(departure: Departure) {
  const { client, identity } = useSession();
  const notify = useNotify();
  return async (subjects: Match[]) => {
    const blocks = await blockAll(client, subjects);
    const noun = blocks.length === 1 ? 'subject' : 'subjects';
    const done = `Blocked the ${noun} ${blocks.map(nameOf).join(', ')}.`;
    notify('info', `${done} ${blockScope(identity.account)} Check below for access that remains.`);
    navigate(departureHref(departure, blocks));
  };
}
