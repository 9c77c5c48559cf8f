import type { Client } from '../api/client';
import { directoryOf, findOwners, prefixTag, type Owner } from '../iam/ownership';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { aliasName } from './links';

export interface Ownership {
  /** Is absent if no team owns the key. */
  owner?: string;
  /** Says why the key's names or tags suggest another owner. Changing the tag to handOver would end that. */
  mismatch?: { text: string; handOver?: string };
}

function withoutTeams(values: string[], names: string[]): Ownership {
  const tag = values.find(Boolean);
  if (!tag) return {};
  const owner = `The team that owns ${values.join(' and ')}`;
  const other = names.find((name) => !directoryOf(name).startsWith(tag) && !tag.startsWith(directoryOf(name)));
  if (!other) return { owner };
  const text = `The name ${other} is not under ${tag}, which decides the owner.`;
  return { owner, mismatch: { text, handOver: directoryOf(other) } };
}

function withTeams(values: string[], names: string[], related: Owner[]): Ownership {
  const owns = ({ prefix }: Owner) => values.length > 0 && values.every((value) => value.startsWith(prefix));
  const owners = [...new Set(related.filter(owns).map(({ name }) => name))];
  const owner = owners.join(', ') || undefined;
  const named = names.flatMap((name) =>
    related.filter(({ prefix }) => name.startsWith(prefix)).map((team) => ({ name, team: team.name })),
  );
  const other = named.find(({ team }) => !owners.includes(team));
  if (other) {
    const text = `The name ${other.name} is under the prefix of ${other.team}, which does not own the key.`;
    return { owner, mismatch: { text, handOver: directoryOf(other.name) } };
  }
  const isHidden = owner !== undefined && named.length === 0;
  if (!isHidden) return { owner };
  const advice = `Add an alias under ${values.join()}. If the owner is wrong, edit the tags, which shows who would lose access.`;
  return { owner, mismatch: { text: `No name of the key shows that ${owner} owns it. ${advice}` } };
}

/** Finds the owner of a key from the result of prefixesOf and its aliases. */
export async function findOwnership(
  client: Client,
  values: string[],
  aliases: string[],
  signal: AbortSignal,
): Promise<Ownership> {
  const names = aliases.map(aliasName).filter(directoryOf);
  if (!values.some(Boolean) && names.length === 0) return {};
  const related = await findOwners(client, client.region, [...values, ...names], signal).catch(() => undefined);
  const found = related ? withTeams(values, names, related) : withoutTeams(values, names);
  if (values.length < 2) return found;
  const text = `The tag ${prefixTag} has several spellings, and an owner needs all of “${values.join('”, “')}”.`;
  return { owner: found.owner, mismatch: { text, handOver: 'PREFIX/' } };
}

export function useOwnership(values: string[], aliases: string[]): Ownership {
  const { client } = useSession();
  const lists = JSON.stringify([values, aliases]); // Each rendering makes new arrays.
  const { data } = useLoad(
    (signal) => findOwnership(client, ...(JSON.parse(lists) as [string[], string[]]), signal),
    [client, lists],
  );
  return data ?? {};
}
