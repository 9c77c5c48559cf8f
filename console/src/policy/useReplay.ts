import { useState } from 'react';
import type { Client } from '../api/client';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import type { Principal } from './access';

export type Effect = 'refused' | 'allowed' | 'undetermined';

/** Recorded calls that the proposed policy decides differently, or may. */
export interface Change {
  effect: Effect;
  principal: Principal;
  external?: boolean;
  action: string;
  count: number;
  lastTime: string;
  lastEventId: string;
  statement?: { policy: 'proposed' | 'current'; index: number; sid?: string };
  /** What a condition needs and the record lacks. */
  missing?: string[];
}

export interface Replay {
  calls: number;
  unchanged: number;
  /** The time of the oldest call that was examined. */
  oldest?: string;
  /** Present while older calls remain. */
  nextMarker?: string;
  changes?: Change[];
  notes?: string[];
}

interface Request {
  keyId: string;
  policy: string;
  days: number;
}

/** A busy key has millions of calls, so the user decides whether to go on after this many pages. */
const pagesAtOnce = 20;

function identity({ effect, principal, action, statement, missing }: Change): string {
  return JSON.stringify([effect, principal.uniqueId, principal.arn, action, statement, missing]);
}

/** Adds a page of older calls. */
export function mergeReplays(newer: Replay, older: Replay): Replay {
  const changes = new Map((newer.changes ?? []).map((change) => [identity(change), change]));
  for (const change of older.changes ?? []) {
    const known = changes.get(identity(change));
    changes.set(identity(change), known ? { ...known, count: known.count + change.count } : change);
  }
  return {
    calls: newer.calls + older.calls,
    unchanged: newer.unchanged + older.unchanged,
    oldest: older.oldest ?? newer.oldest,
    nextMarker: older.nextMarker,
    changes: [...changes.values()],
    notes: [...new Set([...(newer.notes ?? []), ...(older.notes ?? [])])],
  };
}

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
