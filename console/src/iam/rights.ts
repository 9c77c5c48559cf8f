// The nodes generate and recognize the policies of applications and teams, with the code of kmsd app and kmsd team.
import type { Client } from '../api/client';
import { hasCode, toError } from '../api/errors';
import {
  GeneratePolicies,
  RecognizePolicies,
  type GeneratePoliciesRequest,
  type GivenRight,
  type RecognizedPolicy,
} from '../api/admin.gen';
import type { Entity } from './api';

/** The limits of RecognizePolicies. No generated policy is that long. */
const maxPolicies = 100;
const maxLength = 8192;

/** Nodes of commit f8cddcc2 lack both routes. */
const lacksRoute = (error: unknown) => hasCode(error, 'UnknownOperationException');

export async function generatePolicies(client: Client, input: GeneratePoliciesRequest) {
  try {
    return await client.admin(GeneratePolicies, input);
  } catch (error) {
    if (!lacksRoute(error)) throw error;
    throw new Error(
      'This node runs an earlier release of kmsd, which cannot generate policies for the console. Try again when all nodes are upgraded, or run the kmsd command below.',
      { cause: error },
    );
  }
}

function compact(policy: string): string {
  const text = JSON.stringify(JSON.parse(policy));
  return text.length > maxLength ? '' : text;
}

/** Returns what each policy was generated from, or undefined if the node cannot tell. */
export async function recognizePolicies(client: Client, texts: string[], signal?: AbortSignal) {
  const all: RecognizedPolicy[] = [];
  try {
    for (let start = 0; start < texts.length; start += maxPolicies) {
      const policies = texts.slice(start, start + maxPolicies).map(compact);
      const { results } = await client.admin(RecognizePolicies, { policies }, { signal });
      all.push(...(results ?? []));
    }
  } catch (error) {
    if (lacksRoute(error)) return undefined;
    throw error;
  }
  return all;
}

/** Adds whom they admit to the roles among some entities. A failure stays in that member, so that a list still works. */
export async function withAdmitted(client: Client, entities: Entity[], signal?: AbortSignal): Promise<Entity[]> {
  const texts = [...new Set(entities.map(({ trust }) => trust).filter(Boolean))];
  const found = await recognizePolicies(client, texts, signal).catch(toError);
  return entities.map((entity) => ({
    ...entity,
    admits: found instanceof Error ? found : found?.[texts.indexOf(entity.trust)],
  }));
}

/** Returns what the node has found in a role's trust policy, if it has answered. */
export function admitted({ admits }: Entity): RecognizedPolicy | undefined {
  return admits instanceof Error ? undefined : admits;
}

/** Says why the trust policy of a role cannot be summarized. */
export function whyNotAdmitted({ admits }: Entity): string {
  if (admits instanceof Error) return 'Could not be loaded';
  return admits ? 'Edited trust policy' : 'Unknown';
}

/** Returns what a team requires of an ID token, as in amr=mfa. It is empty if nothing is known to be required. */
export function requiredClaims(role: Entity): string {
  return admitted(role)?.team?.requiredClaims?.join(', ') ?? '';
}

/** Returns the ARNs by the descriptions of their rights. */
export function describeRights(rights: GivenRight[] | null): Record<string, string[]> {
  const lists: Record<string, string[]> = {};
  for (const { description, arn } of rights ?? []) (lists[description] ??= []).push(arn);
  return lists;
}
