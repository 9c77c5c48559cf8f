import { isLookup, type Right } from './rights';

/** What one principal is allowed. */
export interface Holder {
  arn: string;
  /** Replaces the kind that the ARN implies. */
  kind?: string;
  operations: string[];
  /** The services without which it lacks some of those. */
  through: string[];
  conditional: boolean;
}

export const distinct = (texts: string[]) => [...new Set(texts)];

function holderOf(arn: string, rights: Right[]): Holder {
  const direct = new Set(rights.filter(({ use }) => !use.through).map(({ use }) => use.action));
  const counting = rights.filter(({ use }) => !use.through || !direct.has(use.action));
  const isRoot = rights.some(({ principal, external }) => principal.type === 'Root' && !external);
  return {
    arn,
    kind: isRoot ? 'Root user' : undefined,
    operations: distinct(counting.map(({ use }) => use.action.replace('kms:', ''))),
    through: distinct(counting.flatMap(({ use }) => use.through ?? [])),
    conditional: rights.some((right) => right.if?.length),
  };
}

export function holdersOf(rights: Right[]): Holder[] {
  const byArn = new Map<string, Right[]>(rights.map(({ principal }) => [principal.arn, []]));
  for (const right of rights) byArn.get(right.principal.arn)?.push(right);
  return Array.from(byArn, ([arn, own]) => holderOf(arn, own)).sort((a, b) => a.arn.localeCompare(b.arn));
}

/** Returns who can use a key. A lookup is not a use. */
export const usersOf = (rights: Right[]) => holdersOf(rights.filter(({ use }) => !isLookup(use.action)));
