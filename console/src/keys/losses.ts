import type { Client } from '../api/client';
import { permitted } from '../session/permitted';
import { listAliases, type KeyMetadata } from './api';
import { isOtherAccount, rightsTo, usesOf, type Right } from './rights';
import { failed, forbidden, type PartialList, type Unchecked } from './unchecked';
import type { Key } from './useKey';

/** The rights that the move or removal of an alias ends. */
export interface Losses {
  /** They do not apply to the new key. */
  lost: Right[];
  /** Whether they apply to the new key depends on another account's policies, or on other conditions. */
  doubtful: Right[];
  /** They test the alias, so they end for the key that has it now. */
  byAlias: Right[];
  unchecked: Unchecked[];
}

const what = 'who loses access';
const nobody = { lost: [], doubtful: [], byAlias: [] };

/** Asks the questions behind `rights` again. The result returns a right's counterpart, unless that has more conditions. */
async function askAgain(client: Client, rights: Right[], arn: string, aliases: string[], signal: AbortSignal) {
  const answers = new Map(usesOf(rights).map((use) => [use, new Map<string, Right>()]));
  for (const right of await rightsTo(client, arn, [...answers.keys()], signal, aliases))
    answers.get(right.use)?.set(right.principal.arn, right);
  return (before: Right): Right | undefined => {
    const after = answers.get(before.use)?.get(before.principal.arn);
    const hasNewCondition = after?.if?.some((name) => !before.if?.includes(name));
    return hasNewCondition ? undefined : after;
  };
}

/** The same condition keys can be tested for other values, unless the statement is the same. */
function isDoubtful(before: Right, after?: Right): boolean {
  if (!after) return false;
  const source = ({ statement, grantId }: Right) => JSON.stringify([statement, grantId]);
  return isOtherAccount(before) || (Boolean(after.if?.length) && source(before) !== source(after));
}

async function endedByAlias(
  client: Client,
  { metadata, aliases = [] }: Key,
  alias: string,
  rights: Right[],
  signal: AbortSignal,
) {
  const others = aliases.filter((name) => name !== alias);
  const kept = await askAgain(client, rights, metadata.Arn, others, signal);
  return rights.filter((right) => !kept(right));
}

export async function lossesOfRemoval(
  client: Client,
  subject: Key,
  alias: string,
  { items, unchecked }: PartialList<Right>,
  signal: AbortSignal,
): Promise<Losses> {
  try {
    return { ...nobody, byAlias: await endedByAlias(client, subject, alias, items, signal), unchecked };
  } catch (error) {
    return { ...nobody, unchecked: [failed(what, error)] };
  }
}

export async function lossesOfMove(
  client: Client,
  subject: Key,
  alias: string,
  to: KeyMetadata,
  rights: PartialList<Right>,
  signal: AbortSignal,
): Promise<Losses> {
  const { items } = rights;
  try {
    const keys = [subject.metadata.Arn, to.Arn];
    const explainable = await permitted(
      client,
      keys,
      (resource) => ({ action: 'kmsd:ExplainAccess', resource }),
      signal,
    );
    if (explainable.length < keys.length) return { ...nobody, unchecked: [forbidden(what)] };
    const aliases = [alias, ...(await listAliases(client, to.Arn, signal))];
    const kept = await askAgain(client, items, to.Arn, aliases, signal);
    return {
      ...(await lossesOfRemoval(client, subject, alias, rights, signal)),
      lost: items.filter((right) => !kept(right)),
      doubtful: items.filter((right) => isDoubtful(right, kept(right))),
    };
  } catch (error) {
    return { ...nobody, unchecked: [failed(what, error)] };
  }
}
