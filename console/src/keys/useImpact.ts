import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { storedUnder, storingAlias } from './dependents';
import { findRights } from './rights';
import { joinLists } from './unchecked';
import { useRecentActivity } from './useActivity';
import type { Key } from './useKey';

/** Loads what is stored under a key and who can use it. With an alias, it also finds the values that store that. */
export function useReach(subject: Key, alias?: string) {
  const { client } = useSession();
  const { metadata } = subject;
  const { data: values } = useLoad(
    async (signal) => {
      const [stored, named] = await Promise.all([
        storedUnder(client, metadata, signal),
        alias ? storingAlias(client, metadata, alias, signal) : joinLists<never>([]),
      ]);
      return { stored, named };
    },
    [client, metadata, alias],
  );
  // The values that store the alias come first, because they follow it without another step.
  const { data: rights } = useLoad(
    async (signal) => values && findRights(client, subject, joinLists([values.named, values.stored]), signal),
    [client, subject, values],
  );
  return { stored: values?.stored, named: values?.named, rights };
}

/** Loads who and what would notice if the key stopped working. `loading` does not wait for the rights, which are slower. */
export function useImpact(subject: Key, alias?: string) {
  const activity = useRecentActivity(subject);
  const reach = useReach(subject, alias);
  return { subject, activity, ...reach, loading: activity.loading || !reach.stored };
}

export type Impact = ReturnType<typeof useImpact>;
