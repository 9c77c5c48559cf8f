import { useEffect, useState } from 'react';
import { useSession, type Identity } from '../session/context';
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

  useEffect(() => {
    if (!changed) return;
    const warn = (event: Event) => event.preventDefault();
    window.addEventListener('beforeunload', warn);
    return () => window.removeEventListener('beforeunload', warn);
  }, [changed]);

  const update = (next: Draft) => {
    setDraft(next);
    if (samePolicy(next.base, next.text)) kept.delete(resource);
    else drafts.set(identity, kept.set(resource, next));
  };
  return { draft, changed, update, discard: () => kept.delete(resource) };
}
