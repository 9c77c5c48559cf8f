// These are the rules of cmd/kmsd/internal/keycmd. Both sides are tested against its testdata/rules.json.
import type { Client } from '../api/client';
import { permitted } from '../session/permitted';
import { listAliases, type KeyMetadata } from './api';
import { isLookup, isOtherAccount, readRights, rightsTo, usesOf, type Right, type RightList } from './rights';
import { failed, forbidden, type PartialList, type Unchecked } from './unchecked';
import type { Key } from './useKey';

/** The rights that a change ends on one key. */
export interface Ended {
  certain: Right[];
  /** These depend on another account's policies, on conditions, or on values that were not checked. */
  possible: Right[];
}

/** The rights that the move or removal of an alias ends. */
export interface Losses {
  /** They do not apply to the new key. */
  newKey: Ended;
  /** They test the alias, so they end for the key that has it now. */
  oldKey: Ended;
  /** Only the new key gives them, as after a Deny that names the old one. */
  gains: Right[];
  unchecked: Unchecked[];
}

const what = 'who loses access';
const none: Ended = { certain: [], possible: [] };
const unknown = (reason: Unchecked): Losses => ({ newKey: none, oldKey: none, gains: [], unchecked: [reason] });

const isConditional = (right: Right) => Boolean(right.if?.length);
const ruleOf = (right: Right) => JSON.stringify([right.statement, right.grantId, right.if]);

/**
 * Reports whether a principal that is still listed after a change may be allowed fewer calls. The node names the
 * condition keys, but not the values for which they are tested.
 */
function mayLose(before: Right, after: Right, sameKey: boolean): boolean {
  if (!sameKey && isOtherAccount(before)) return true;
  if (!isConditional(after)) return false;
  if (ruleOf(before) !== ruleOf(after)) return true;
  if (sameKey) return after.if?.includes('kms:requestalias') ?? false;
  // Another key can have another Deny. For an unconfirmed right, the dialog already says what was not checked.
  return !before.unconfirmed;
}

/** Finds the rights that a key with some aliases would not give. */
async function compare(
  client: Client,
  { items, unconfirmed = [] }: RightList,
  { arn, aliases, sameKey }: { arn: string; aliases?: string[]; sameKey: boolean },
  signal: AbortSignal,
): Promise<Ended> {
  const rights = [...items, ...unconfirmed];
  const answers = new Map(usesOf(rights).map((use) => [use, new Map<string, Right>()]));
  for (const right of await rightsTo(client, arn, [...answers.keys()], signal, aliases))
    answers.get(right.use)?.set(right.principal.arn, right);

  const certain: Right[] = [];
  const possible: Right[] = [];
  for (const before of rights) {
    const after = answers.get(before.use)?.get(before.principal.arn);
    const lost = !after || (isConditional(after) && !isConditional(before));
    if (lost && !before.unconfirmed) certain.push(before);
    else if (lost || mayLose(before, after, sameKey)) possible.push(before);
  }
  const named = new Set(certain.map(({ principal }) => principal.arn));
  return { certain, possible: possible.filter(({ principal }) => !named.has(principal.arn)) };
}

/** Compares the keys in the other direction: a gain is what moving back would certainly end. */
async function findGains(
  client: Client,
  from: KeyMetadata,
  to: { key: KeyMetadata; aliases: string[] },
  { values }: RightList,
  signal: AbortSignal,
): Promise<PartialList<Right>> {
  if (!values) return { items: [], unchecked: [] };
  try {
    const rights = await readRights(client, to.key, values, signal, to.aliases);
    const { certain } = await compare(client, rights, { arn: from.Arn, sameKey: false }, signal);
    return { items: certain.filter(({ use }) => !isLookup(use.action)), unchecked: rights.unchecked };
  } catch (error) {
    return { items: [], unchecked: [failed('who gains access', error)] };
  }
}

export async function lossesOfRemoval(
  client: Client,
  { metadata, aliases = [] }: Key,
  alias: string,
  rights: RightList,
  signal: AbortSignal,
): Promise<Losses> {
  const after = { arn: metadata.Arn, aliases: aliases.filter((name) => name !== alias), sameKey: true };
  try {
    return {
      newKey: none,
      oldKey: await compare(client, rights, after, signal),
      gains: [],
      unchecked: rights.unchecked,
    };
  } catch (error) {
    return unknown(failed(what, error));
  }
}

export async function lossesOfMove(
  client: Client,
  subject: Key,
  alias: string,
  to: KeyMetadata,
  rights: RightList,
  signal: AbortSignal,
): Promise<Losses> {
  try {
    const keys = [subject.metadata.Arn, to.Arn];
    const explainable = await permitted(
      client,
      keys,
      (resource) => ({ action: 'kmsd:ExplainAccess', resource }),
      signal,
    );
    if (explainable.length < keys.length) return unknown(forbidden(what));
    const aliases = [alias, ...(await listAliases(client, to.Arn, signal))];
    const newKey = await compare(client, rights, { arn: to.Arn, aliases, sameKey: false }, signal);
    const { oldKey, unchecked } = await lossesOfRemoval(client, subject, alias, rights, signal);
    const gains = await findGains(client, subject.metadata, { key: to, aliases }, rights, signal);
    const further = gains.unchecked.filter((each) => !unchecked.some(({ what }) => what === each.what));
    return { newKey, oldKey, gains: gains.items, unchecked: [...unchecked, ...further] };
  } catch (error) {
    return unknown(failed(what, error));
  }
}
