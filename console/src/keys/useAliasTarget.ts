import { hasCode, isDenied } from '../api/errors';
import { useSession } from '../session/context';
import { useOverwrite } from '../ui/useOverwrite';
import { describeKey } from './api';

/** Returns the props for a dialog that moves an alias between two keys' ARNs, or without `to` deletes it. */
export function useAliasTarget(alias: string, from: string, to?: string) {
  const { client } = useSession();
  const settings = (arn?: string) => ({ [alias]: arn });
  async function read() {
    try {
      return settings((await describeKey(client, alias)).Arn);
    } catch (error) {
      if (hasCode(error, 'NotFoundException')) return settings();
      // The user may describe the key that the page shows.
      if (isDenied(error)) return settings('another key');
      throw error;
    }
  }
  return useOverwrite(settings(from), read).sets(settings(to));
}
