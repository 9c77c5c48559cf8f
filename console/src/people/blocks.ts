import {
  BlockSubject,
  ListBlockedSubjects,
  UnblockSubject,
  type BlockedSubject,
  type PersonMatch,
} from '../api/admin.gen';
import type { Client } from '../api/client';
import { allPages } from '../api/pages';
import { useSession } from '../session/context';
import { visible } from '../ui/format';
import type { Write } from '../ui/useWrites';
import { departureHref, type Departure } from './departure';
import { nameOf } from './matches';
import { useOpenReport } from './useOpenReport';

export function listBlocks(client: Client, signal?: AbortSignal): Promise<BlockedSubject[]> {
  return allPages(async (marker) => {
    const page = await client.admin(ListBlockedSubjects, { marker }, { signal });
    return { items: page.subjects, next: page.nextMarker };
  });
}

/** Tries every subject, even if one fails. */
async function blockAll(client: Client, write: Write, subjects: PersonMatch[]): Promise<BlockedSubject[]> {
  const block = ({ issuer, subject = '', email }: PersonMatch) =>
    write(`Blocking ${visible(subject)}`, () => client.admin(BlockSubject, { issuer, subject, email }));
  const writes = subjects.map(block);
  await Promise.allSettled(writes);
  return Promise.all(writes);
}

/** Lifts a block, unless it was lifted and stored again since it was listed. */
export async function unblock(
  client: Client,
  write: Write,
  { issuer, subject, blocked }: BlockedSubject,
): Promise<void> {
  const compare = async () => {
    const current = (await listBlocks(client)).find((block) => block.issuer === issuer && block.subject === subject);
    if (current && current.blocked !== blocked)
      throw new Error(
        'Somebody else has blocked them again meanwhile. Close this dialog to see that, and start again.',
      );
    return current;
  };
  if (!(await compare())) return;
  await write('Unblocking', () => client.admin(UnblockSubject, { issuer, subject }, { beforeRetry: compare }));
}

export function blockScope(account: string): string {
  return `A block covers only the account ${account}. Repeat it in any other account that trusts the provider.`;
}

/** Returns a function that blocks subjects, adds them to a report and opens it. */
export function useBlock(departure: Departure) {
  const { client, identity } = useSession();
  const openReport = useOpenReport();
  return async (write: Write, subjects: PersonMatch[]) => {
    const blocks = await blockAll(client, write, subjects);
    const noun = blocks.length === 1 ? 'subject' : 'subjects';
    const done = `Blocked the ${noun} ${blocks.map(nameOf).join(', ')}.`;
    openReport(`${done} ${blockScope(identity.account)}`, departureHref(departure, blocks));
  };
}
