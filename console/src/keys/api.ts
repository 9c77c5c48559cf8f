import { CheckAccess, type AccessCheck } from '../api/admin.gen';
import type { CallOptions, Client } from '../api/client';
import { allPages } from '../api/pages';

// Shapes of the KMS API. Times are seconds since 1970.

export interface RelatedKey {
  Arn: string;
  Region: string;
}

export interface KeyMetadata {
  KeyId: string;
  Arn: string;
  CreationDate: number;
  Description?: string;
  KeyState: string;
  KeySpec: string;
  KeyUsage: string;
  KeyManager: string;
  Origin: string;
  DeletionDate?: number;
  PendingDeletionWindowInDays?: number;
  ValidTo?: number;
  MultiRegionConfiguration?: { MultiRegionKeyType: string; PrimaryKey: RelatedKey; ReplicaKeys?: RelatedKey[] };
}

export interface RotationStatus {
  KeyRotationEnabled: boolean;
  RotationPeriodInDays?: number;
  NextRotationDate?: number;
  OnDemandRotationStartDate?: number;
}

export interface Rotation {
  RotationDate?: number;
  RotationType?: string;
  KeyMaterialId?: string;
  KeyMaterialState?: string;
  /** Is set if the material no longer decrypts what callers send. */
  KmsdRetirementDate?: number;
}

export interface LastUsage {
  /** Is empty for a key that was never used. */
  KeyLastUsage: { Operation?: string; Timestamp?: number };
}

export interface Tag {
  TagKey: string;
  TagValue: string;
}

/** A call of the API. The console sends it, and shows it as an AWS CLI command. */
export interface Call {
  /** The default is KMS. */
  service?: 'kms' | 'secretsmanager' | 'ssm' | 'iam';
  operation: string;
  input: object;
  /** The member of the input that must not be shown. The command reads it from a file. */
  confidential?: string;
  /** Flags that the kmsd command needs, and that have no member in the API. */
  kmsdFlags?: object;
}

/** Reads all pages of a list operation, whose items are in the given member of its output. */
export function listAll<Item>(client: Client, { operation, input }: Call, member: string, signal?: AbortSignal) {
  return allPages<Item>(async (Marker) => {
    const page = await client.kms<Record<string, unknown>>(operation, { ...input, Marker }, { signal });
    return { items: (page[member] ?? []) as Item[], next: page.NextMarker as string | undefined };
  });
}

export async function listAliases(client: Client, KeyId: string, signal?: AbortSignal): Promise<string[]> {
  const entries = await listAll<{ AliasName: string }>(
    client,
    { operation: 'ListAliases', input: { KeyId } },
    'Aliases',
    signal,
  );
  return entries.map(({ AliasName }) => AliasName);
}

export async function describeKey(client: Client, KeyId: string, options?: CallOptions): Promise<KeyMetadata> {
  return (await client.kms<{ KeyMetadata: KeyMetadata }>('DescribeKey', { KeyId }, options)).KeyMetadata;
}

/** Returns all keys of a multi-Region set, the primary first. */
export function relatedKeys({ MultiRegionConfiguration: related }: KeyMetadata): RelatedKey[] {
  return related ? [related.PrimaryKey, ...(related.ReplicaKeys ?? [])] : [];
}

export async function getPolicy(client: Client, KeyId: string, signal?: AbortSignal): Promise<string> {
  const { Policy } = await client.kms<{ Policy: string }>('GetKeyPolicy', { KeyId, PolicyName: 'default' }, { signal });
  return Policy;
}

/** Returns for each action that is not certain to be denied whether it is certain to be allowed. */
export async function allowedActions(client: Client, checks: AccessCheck[], signal?: AbortSignal) {
  const { results } = await client.admin(CheckAccess, { checks }, { signal });
  const possible = (results ?? []).filter(({ decision }) => decision !== 'denied');
  return new Map(possible.map(({ action, decision }) => [action, decision === 'allowed']));
}
