import type { Client } from '../api/client';
import { isDenied, toError } from '../api/errors';
import { allowedActions } from '../keys/api';

/** A secret or parameter as its page knows it. */
export interface Subject<Metadata> {
  arn: string;
  /** Is absent if the user may not describe it. */
  metadata?: Metadata;
  /** Says why the metadata is absent. */
  refusal?: Error;
  offers: (action: string) => boolean;
}

export function nameOfSubject({ arn, metadata }: Subject<{ Name: string }>): string {
  return metadata?.Name ?? arn.replace(/^.*?:(secret:|parameter)/, '');
}

interface Source<Metadata> {
  /** Names the resource if it cannot be described. */
  arn: string;
  describe: () => Promise<Metadata>;
  /** The actions on the resource that the page can offer. */
  actions: string[];
}

/** A user who may not describe the resource still gets its page, if any of the actions is allowed. */
export async function loadSubject<Metadata extends { ARN: string }>(
  client: Client,
  { arn: given, describe, actions }: Source<Metadata>,
  signal: AbortSignal,
): Promise<Subject<Metadata>> {
  let metadata: Metadata | undefined;
  let refusal: Error | undefined;
  try {
    metadata = await describe();
  } catch (error) {
    if (!isDenied(error)) throw error;
    refusal = toError(error);
  }
  const arn = metadata?.ARN ?? given;
  const checks = [...actions, 'kmsd:ExplainAccess'].map((action) => ({ action, resource: arn }));
  const allowed = await allowedActions(client, [...checks, { action: 'cloudtrail:LookupEvents' }], signal);
  if (refusal && !checks.some(({ action }) => allowed.has(action))) throw refusal;
  return { arn, metadata, refusal, offers: (action) => allowed.has(action) };
}
