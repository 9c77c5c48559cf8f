import { directoryOf, findOwners, prefixTag, type Owner } from '../iam/ownership';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import type { Tag } from './api';
import { aliasName } from './links';

export interface Ownership {
  /** Is absent if no team owns the key. */
  owner?: string;
  /** Says why the key's names suggest another owner. Changing the tag to handOver, or removing it, would end that. */
  mismatch?: { text: string; handOver?: string };
}

/** Policies ignore the case of a tag's name. */
export function prefixTagOf(tags: Tag[] = []): string {
  return tags.find(({ TagKey }) => TagKey.toLowerCase() === prefixTag)?.TagValue ?? '';
}

function withoutTeams(tag: string, names: string[]): Ownership {
  if (!tag) return {};
  const owner = `The team that owns ${tag}`;
  const other = names.find((name) => !directoryOf(name).startsWith(tag) && !tag.startsWith(directoryOf(name)));
  if (!other) return { owner };
  const text = `The name ${other} is not under ${tag}, which decides the owner.`;
  return { owner, mismatch: { text, handOver: directoryOf(other) } };
}

function withTeams(tag: string, names: string[], related: Owner[]): Ownership {
  const owners = [...new Set(related.filter(({ prefix }) => tag.startsWith(prefix)).map(({ name }) => name))];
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
  return { owner, mismatch: isHidden ? { text: `No name of the key shows that ${owner} owns it.` } : undefined };
}

/** Finds the owner of a key with a value of the prefix tag, which may be empty, and with some aliases. */
export function useOwnership(tag: string, aliases: string[]): Ownership {
  const { client, region } = useSession();
  const joined = aliases.map(aliasName).filter(directoryOf).join(' ');
  const { data } = useLoad(
    async (signal) => {
      const names = joined ? joined.split(' ') : [];
      if (!tag && names.length === 0) return {};
      const related = await findOwners(client, region, [tag, ...names], signal).catch(() => undefined);
      return related ? withTeams(tag, names, related) : withoutTeams(tag, names);
    },
    [client, region, tag, joined],
  );
  return data ?? {};
}
