import { hasCode, isDenied } from '../api/errors';
import { useSession } from '../session/context';
import { useOverwrite } from '../ui/useOverwrite';
import { describeKey, listAliases } from './api';

/** Returns the props for a dialog that moves an alias between two keys' ARNs, or without `to` deletes it. */
export function useAliasTarget(alias: string, from: string, to?: string) {
  const { client } = useSession();
  const settings = (arn?: string) => ({ [alias]: arn });
  async function read() {
    try {
      return settings((await describeKey(client, alias)).Arn);
    } catch (error) {
      if (hasCode(error, 'NotFoundException')) return settings();
      if (!isDenied(error)) throw error;
    }
    // A policy can deny the use of the alias, although the user may describe its key.
    for (const arn of to ? [from, to] : [from])
      if ((await listAliases(client, arn)).includes(alias)) return settings(arn);
    return settings('another key');
  }
  return useOverwrite(settings(from), read).sets(settings(to));
}
