// These are the rules of cmd/kmsd/internal/keycmd. Both sides are tested against its testdata/rules.json.
import type { Client } from '../api/client';
import { permitted } from '../session/permitted';
import { listAliases, type KeyMetadata, type Tag } from './api';
import { isLookup, isOtherAccount, readRights, rightsTo, usesOf, withAliases } from './rights';
import type { Assumed, Right, RightList } from './rights';
import { failed, forbidden, type PartialList, type Unchecked } from './unchecked';
import type { Key } from './useKey';

/** The rights that a change ends on one key. */
export interface Ended {
  certain: Right[];
  /** These depend on another account's policies, on conditions, or on values that were not checked. */
  possible: Right[];
}

/** The rights that a change of a key's aliases or tags ends. */
export interface Losses {
  /** They do not apply to the new key. */
  newKey: Ended;
  /** They test the alias or a tag, so they end for the key that has it now. */
  oldKey: Ended;
  /** Only the new key gives them, as after a Deny that names the old one. */
  gains: Right[];
  unchecked: Unchecked[];
}

/** A key as it would be after a change. */
interface Changed {
  arn: string;
  assumed?: Assumed;
  sameKey: boolean;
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
function mayLose(before: Right, after: Right, { sameKey, assumed = {} }: Changed): boolean {
  if (!sameKey && isOtherAccount(before)) return true;
  if (!isConditional(after)) return false;
  if (ruleOf(before) !== ruleOf(after)) return true;
  if (sameKey) return 'kms:ResourceAliases' in assumed && (after.if?.includes('kms:requestalias') ?? false);
  // Another key can have another Deny. For an unconfirmed right, the dialog already says what was not checked.
  return !before.unconfirmed;
}

/** Finds the rights that the changed key would not give. */
async function compare(
  client: Client,
  { items, unconfirmed = [] }: RightList,
  changed: Changed,
  signal: AbortSignal,
): Promise<Ended> {
  const rights = [...items, ...unconfirmed];
  const answers = new Map(usesOf(rights).map((use) => [use, new Map<string, Right>()]));
  for (const right of await rightsTo(client, changed.arn, [...answers.keys()], signal, changed.assumed))
    answers.get(right.use)?.set(right.principal.arn, right);

  const certain: Right[] = [];
  const possible: Right[] = [];
  for (const before of rights) {
    const after = answers.get(before.use)?.get(before.principal.arn);
    const lost = !after || (isConditional(after) && !isConditional(before));
    if (lost && !before.unconfirmed) certain.push(before);
    else if (lost || mayLose(before, after, changed)) possible.push(before);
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
    const rights = await readRights(client, to.key, values, signal, withAliases(to.aliases));
    const { certain } = await compare(client, rights, { arn: from.Arn, sameKey: false }, signal);
    return { items: certain.filter(({ use }) => !isLookup(use.action)), unchecked: rights.unchecked };
  } catch (error) {
    return { items: [], unchecked: [failed('who gains access', error)] };
  }
}

export async function lossesOfChange(
  client: Client,
  arn: string,
  assumed: Assumed,
  rights: RightList,
  signal: AbortSignal,
): Promise<Losses> {
  try {
    const oldKey = await compare(client, rights, { arn, assumed, sameKey: true }, signal);
    return { newKey: none, oldKey, gains: [], unchecked: rights.unchecked };
  } catch (error) {
    return unknown(failed(what, error));
  }
}

export function lossesOfRemoval(
  client: Client,
  { metadata, aliases = [] }: Key,
  alias: string,
  rights: RightList,
  signal: AbortSignal,
): Promise<Losses> {
  return lossesOfChange(client, metadata.Arn, withAliases(aliases.filter((name) => name !== alias)), rights, signal);
}

/** Returns the condition keys that an edit of the tags changes. Policies ignore the case of a tag's name. */
export function changedTags(before: Tag[], after: Tag[]): Assumed {
  const keyOf = ({ TagKey }: Tag) => `aws:ResourceTag/${TagKey.toLowerCase()}`;
  const valuesIn = (tags: Tag[], key: string) =>
    tags.filter((tag) => keyOf(tag) === key).map(({ TagValue }) => TagValue);
  const changed = [...before, ...after]
    .map(keyOf)
    .filter((key) => JSON.stringify(valuesIn(before, key)) !== JSON.stringify(valuesIn(after, key)));
  return Object.fromEntries(changed.map((key) => [key, valuesIn(after, key)]));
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
    const newKey = await compare(
      client,
      rights,
      { arn: to.Arn, assumed: withAliases(aliases), sameKey: false },
      signal,
    );
    const { oldKey, unchecked } = await lossesOfRemoval(client, subject, alias, rights, signal);
    const gains = await findGains(client, subject.metadata, { key: to, aliases }, rights, signal);
    const further = gains.unchecked.filter((each) => !unchecked.some(({ what }) => what === each.what));
    return { newKey, oldKey, gains: gains.items, unchecked: [...unchecked, ...further] };
  } catch (error) {
    return unknown(failed(what, error));
  }
}
