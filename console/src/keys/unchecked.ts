import { isDenied, toError } from '../api/errors';

/** A fact about a key that is not known, so that nothing may claim "none" of it. */
export interface Unchecked {
  what: string;
  why: string;
}

export interface PartialList<Item> {
  items: Item[];
  unchecked: Unchecked[];
}

export const forbidden = (what: string): Unchecked => ({ what, why: 'no permission' });

export function failed(what: string, error: unknown): Unchecked {
  return isDenied(error) ? forbidden(what) : { what, why: toError(error).message.replace(/\.$/, '') };
}

/** Reads a list if the user may. A failure makes it unchecked. */
export async function tryList<Item>(
  what: string,
  may: boolean,
  read: () => Promise<Item[]>,
): Promise<PartialList<Item>> {
  if (!may) return { items: [], unchecked: [forbidden(what)] };
  try {
    return { items: await read(), unchecked: [] };
  } catch (error) {
    return { items: [], unchecked: [failed(what, error)] };
  }
}

export function joinLists<Item>(lists: PartialList<Item>[]): PartialList<Item> {
  return { items: lists.flatMap(({ items }) => items), unchecked: lists.flatMap(({ unchecked }) => unchecked) };
}

/** Returns a text such as "grants, callers (no permission)". */
export function describeUnchecked(unchecked: Unchecked[]): string {
  const byReason = new Map<string, Set<string>>();
  for (const { what, why } of unchecked) byReason.set(why, new Set(byReason.get(why)).add(what));
  return Array.from(byReason, ([why, facts]) => `${[...facts].join(', ')} (${why})`).join('; ');
}
