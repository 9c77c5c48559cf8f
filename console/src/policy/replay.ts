import type { PolicyChange, ReplayKeyPolicyResponse } from '../api/admin.gen';

function identity({ effect, principal, action, statement, missing }: PolicyChange): string {
  return JSON.stringify([effect, principal.uniqueId, principal.arn, action, statement, missing]);
}

/** Adds a page of older calls. */
export function mergeReplays(newer: ReplayKeyPolicyResponse, older: ReplayKeyPolicyResponse): ReplayKeyPolicyResponse {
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
