import { useState } from 'react';
import { useSession, type Identity } from '../session/context';
import { useLeaveGuard } from '../shell/router';
import { formatPolicy, samePolicy } from './document';

export interface Draft {
  /** The stored policy from which the draft started. */
  base: string;
  text: string;
}

/** Drafts stay in memory until sign-out, so that following a link loses no work. */
const drafts = new WeakMap<Identity, Map<string, Draft>>();

export function freshDraft(stored: string): Draft {
  return { base: stored, text: formatPolicy(stored) };
}

export function useDraft(resource: string, stored: string) {
  const { identity } = useSession();
  const kept = drafts.get(identity) ?? new Map<string, Draft>();
  const [draft, setDraft] = useState(() => kept.get(resource) ?? freshDraft(stored));
  const changed = !samePolicy(draft.base, draft.text);
  useLeaveGuard(changed, 'The policy is not saved. Your draft stays in this tab until you reload it or sign out.');

  const update = (next: Draft) => {
    setDraft(next);
    if (samePolicy(next.base, next.text)) kept.delete(resource);
    else drafts.set(identity, kept.set(resource, next));
  };
  return { draft, changed, update, discard: () => kept.delete(resource) };
}
