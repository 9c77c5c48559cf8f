import { useState } from 'react';
import type { Client } from '../api/client';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { mergeReplays, type Replay } from './replay';

interface Request {
  keyId: string;
  policy: string;
  days: number;
}

/** A busy key has millions of calls, so the user decides whether to go on after this many pages. */
const pagesAtOnce = 20;

async function replay(client: Client, request: Request, signal: AbortSignal, from?: Replay): Promise<Replay> {
  let result = from ?? { calls: 0, unchanged: 0 };
  for (let pages = 0; pages < pagesAtOnce; pages++) {
    const input = { ...request, marker: result.nextMarker };
    result = mergeReplays(result, await client.admin('POST', '/v1/access/policy-replay', input, { signal }));
    if (!result.nextMarker) break;
  }
  return result;
}

/** Replays a key's recorded calls against a policy. Remount the component if the request changes. */
export function useReplay({ keyId, policy, days }: Request) {
  const { client } = useSession();
  const [earlier, setEarlier] = useState<Replay>();
  const state = useLoad(
    (signal) => replay(client, { keyId, policy, days }, signal, earlier),
    [client, keyId, policy, days, earlier],
  );
  return { ...state, data: state.data ?? earlier, more: () => setEarlier(state.data ?? earlier) };
}
