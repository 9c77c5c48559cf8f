import { serverNow } from '../api/clock';
import { useSession } from '../session/context';
import { useLoad, type Load } from '../ui/useLoad';
import { intervalMs, type Activity } from './activity';
import { wholeActivity } from './wholeActivity';

export function useActivity(keyId: string, days: number): Load<Activity> {
  const { client } = useSession();
  return useLoad(
    (signal) => {
      const interval = days > 1 ? 'day' : 'hour';
      // The period starts with a whole interval, so that the first bar can be compared with the others.
      const start = Math.ceil((serverNow() - days * intervalMs.day) / intervalMs[interval]) * intervalMs[interval];
      const input = { keyId, since: start / 1000, interval };
      return wholeActivity((until) =>
        client.admin<Activity>('POST', '/v1/key-activity', { ...input, until }, { signal }),
      );
    },
    [client, keyId, days],
  );
}
