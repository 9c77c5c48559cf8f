import type { ChangeKeySharesRequest } from '../../api/admin.gen';
import { directoryOf, prefixesOf, prefixTag } from '../../iam/ownership';
import { withinSizeLimit } from '../../policy/document';
import { defaultKeyPolicy, type KeyKind } from '../../policy/templates';
import type { Call, Tag } from '../api';
import { filledTags, fullAlias } from '../fields';
import { symmetric, type KeyType } from '../kinds';
import { defaultRotationDays, enableRotation } from '../rotationDialogs';
import { holderOf } from '../shares/api';

/** Administration comes first, because the creator may need it for the rest of the setup. */
export const plannedLevels = ['admin', 'use'] as const;
export type PlannedLevel = (typeof plannedLevels)[number];

/** What the user has chosen for a new key. */
export interface Plan {
  type: KeyType;
  spec: string;
  multiRegion: boolean;
  rotate: boolean;
  rotationDays: string;
  alias: string;
  description: string;
  tags: Tag[];
  /** The ARNs of those with whom the key is shared. */
  holders: Record<PlannedLevel, string[]>;
  /** The policy as the user has edited it. Without it, the key gets the default policy. */
  editedPolicy?: string;
  /** Is set for someone who creates keys only under the prefix of a team. */
  asMember?: boolean;
}

export interface StepProps {
  plan: Plan;
  change: (changes: Partial<Plan>) => void;
}

export const defaultPlan: Plan = {
  type: symmetric,
  spec: symmetric.specs[0],
  multiRegion: false,
  rotate: true,
  rotationDays: defaultRotationDays,
  alias: '',
  description: '',
  tags: [],
  holders: { admin: [], use: [] },
};

export function kindOf({ spec, type }: Plan): KeyKind {
  return { KeySpec: spec, KeyUsage: type.usage };
}

export function policyOf(plan: Plan, account: string): string {
  return plan.editedPolicy ?? defaultKeyPolicy(account);
}

export function willRotate({ type, rotate }: Plan): boolean {
  return type === symmetric && rotate;
}

/** Returns the tag that the key's name gives it. A team could not use a key whose policy ignores IAM's policies. */
export function ownerTags({ alias, tags, editedPolicy }: Plan): Tag[] {
  const TagValue = directoryOf(fullAlias(alias));
  const applies = TagValue !== '' && editedPolicy === undefined && prefixesOf(filledTags(tags)).length === 0;
  return applies ? [{ TagKey: prefixTag, TagValue }] : [];
}

export function createCall(plan: Plan, further = ownerTags(plan)): Call {
  const tags = [...filledTags(plan.tags), ...further];
  const input = {
    ...kindOf(plan),
    Description: plan.description || undefined,
    MultiRegion: plan.multiRegion || undefined,
    Tags: tags.length > 0 ? tags : undefined,
    Policy: plan.editedPolicy === undefined ? undefined : withinSizeLimit(plan.editedPolicy),
  };
  return { operation: 'CreateKey', input };
}

/** Returns the call that corrects the owner of a key which was created with the tags for another name, if it needs one. */
export function ownerCall(plan: Plan, KeyId: string, [created]: Tag[]): Call | undefined {
  const Tags = ownerTags(plan);
  if (Tags[0]?.TagValue === created?.TagValue) return undefined;
  if (Tags.length > 0) return { operation: 'TagResource', input: { KeyId, Tags } };
  return { operation: 'UntagResource', input: { KeyId, TagKeys: [prefixTag] } };
}

export function shareChanges({ holders }: Plan, keyId: string, account: string) {
  return plannedLevels
    .map(
      (level) =>
        ({ keyId, level, who: holders[level].map((arn) => holderOf(arn, account)) }) satisfies ChangeKeySharesRequest,
    )
    .filter(({ who }) => who.length > 0);
}

/** Returns the calls that follow CreateKey. */
export function setupCalls(plan: Plan, KeyId: string): Call[] {
  const alias = { operation: 'CreateAlias', input: { AliasName: fullAlias(plan.alias), TargetKeyId: KeyId } };
  return [
    ...(plan.alias.trim() ? [alias] : []),
    ...(willRotate(plan) ? [enableRotation(KeyId, plan.rotationDays)] : []),
  ];
}
