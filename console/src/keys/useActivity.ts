import { GetKeyActivity, type GetKeyActivityResponse } from '../api/admin.gen';
import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { recentDays } from '../policy/PeriodControl';
import { useSession } from '../session/context';
import { useLoad, type Load } from '../ui/useLoad';
import { intervalMs } from './activity';
import type { Key } from './useKey';

function loadActivity(
  client: Client,
  keyId: string,
  days: number,
  signal: AbortSignal,
): Promise<GetKeyActivityResponse> {
  const interval = days > 1 ? 'day' : 'hour';
  // The period starts with a whole interval, so that the first bar can be compared with the others.
  const start = Math.floor((serverNow() - days * intervalMs.day) / intervalMs[interval]) * intervalMs[interval];
  const input = { keyId, since: start / 1000, interval };
  return client.admin(GetKeyActivity, input, { signal });
}

export function useActivity(keyId: string, days: number): Load<GetKeyActivityResponse> {
  const { client } = useSession();
  return useLoad((signal) => loadActivity(client, keyId, days, signal), [client, keyId, days]);
}

/** Has no data if the user may not read the audit log. */
export function useRecentActivity({ metadata: { Arn }, offers }: Key): Load<GetKeyActivityResponse | undefined> {
  const { client } = useSession();
  const audited = offers('cloudtrail:LookupEvents');
  return useLoad(
    async (signal) => (audited ? loadActivity(client, Arn, recentDays, signal) : undefined),
    [client, Arn, audited],
  );
}
