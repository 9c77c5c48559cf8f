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

export interface Unchecked {
  principal: string;
  operation: string;
  checked: number;
  calls: number;
}

export interface Replay {
  /** The start of the period that is covered. */
  since?: string;
  /** Records are missing, and the notes say why. */
  incomplete?: boolean;
  /** The calls that were decided. */
  calls: number;
  unchanged: number;
  /** The time of the oldest call that was examined. */
  oldest?: string;
  /** Present while older calls remain. */
  nextMarker?: string;
  changes?: Change[];
  notes?: string[];
  /** The calls that a replay by caller did not decide. */
  uncheckedCalls?: number;
  unchecked?: Unchecked[];
}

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
    since: older.since,
    incomplete: newer.incomplete ?? older.incomplete,
    calls: newer.calls + older.calls,
    unchanged: newer.unchanged + older.unchanged,
    oldest: older.oldest ?? newer.oldest,
    nextMarker: older.nextMarker,
    changes: [...changes.values()],
    notes: [...new Set([...(newer.notes ?? []), ...(older.notes ?? [])])],
  };
}
