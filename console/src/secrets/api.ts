import type { Client } from '../api/client';
import { hasCode, isDenied } from '../api/errors';
import { href } from '../shell/router';
import { formatDay } from '../ui/format';
import { readAll, type Tag } from '../values/api';
import { loadSubject, type Subject } from '../values/subject';

export interface Replica {
  Region: string;
  KmsKeyId?: string;
  Status: string;
  StatusMessage?: string;
  LastAccessedDate?: number;
}

/** The output of DescribeSecret, or an entry of ListSecrets. */
export interface SecretMetadata {
  ARN: string;
  Name: string;
  Description?: string;
  KmsKeyId?: string;
  Tags?: Tag[];
  CreatedDate: number;
  LastChangedDate?: number;
  LastAccessedDate?: number;
  DeletedDate?: number;
  RotationEnabled?: boolean;
  RotationLambdaARN?: string;
  RotationRules?: { AutomaticallyAfterDays?: number; ScheduleExpression?: string; Duration?: string };
  LastRotatedDate?: number;
  NextRotationDate?: number;
  PrimaryRegion?: string;
  ReplicationStatus?: Replica[];
  /** ListSecrets has the second name. */
  VersionIdsToStages?: Record<string, string[]>;
  SecretVersionsToStages?: Record<string, string[]>;
}

export type Secret = Subject<SecretMetadata>;

export const defaultKey = 'alias/aws/secretsmanager';
export const maxValueBytes = 65_536;
export const maxDescriptionLength = 2048;
export const secretsCrumb = () => ({ text: 'Secrets', href: href('/secrets') });

export function secretHref(name: string, query?: { region?: string; tab?: string }): string {
  return href(`/secrets/${encodeURIComponent(name)}`, query);
}

export function secretCall(operation: string, input: object) {
  return { service: 'secretsmanager', operation, input } as const;
}

/** Returns the name in a secret's ARN. Other text is returned unchanged. */
export function secretName(text: string): string {
  return /^arn:.*:secret:(.+?)(-[A-Za-z\d]{6})?$/.exec(text)?.[1] ?? text;
}

/** A filter allows only these characters. Other punctuation would only separate words. */
function clean(text: string): string {
  return text.replace(/[^\w :@/+=.-]/g, ' ').trim();
}

/** Reports whether a filter can express a text. */
export function isSearchable(text: string): boolean {
  return !/(?!\w)[\p{L}\p{M}\p{N}]/u.test(text) && (clean(text) !== '' || text.trim() === '');
}

export function describeSecret(client: Client, SecretId: string): Promise<SecretMetadata> {
  return client.json('secretsmanager', 'DescribeSecret', { SecretId });
}

/** Unlike DescribeSecret, this also returns the version's keys. */
export async function currentVersion(client: Client, SecretId: string, signal?: AbortSignal) {
  type Version = { VersionId: string; VersionStages?: string[]; KmsKeyIds?: string[] };
  const call = { ...secretCall('ListSecretVersionIds', { SecretId }), member: 'Versions' };
  const versions = await readAll<Version>(client, call, signal);
  return versions.find(({ VersionStages }) => VersionStages?.includes('AWSCURRENT'));
}

export function listCall({ search = '', prefix = '', deleted = false } = {}) {
  const filters = [
    { Key: 'name', Values: [clean(prefix)] },
    { Key: 'all', Values: [clean(secretName(search.trim()))] },
  ].filter(({ Values }) => Values[0]);
  const input = { Filters: filters.length > 0 ? filters : undefined, IncludePlannedDeletion: deleted || undefined };
  return { ...secretCall('ListSecrets', input), member: 'SecretList', order: { SortBy: 'name' } };
}

export function isReplica({ ARN, PrimaryRegion }: SecretMetadata): boolean {
  return PrimaryRegion !== undefined && PrimaryRegion !== ARN.split(':')[3];
}

export interface SecretProps {
  secret: Secret;
  reload: () => void;
}

/** Reports whether the user is allowed an operation, and the secret can be changed. */
export function mayChange({ metadata, offers }: Secret, operation: string): boolean {
  return offers(`secretsmanager:${operation}`) && (!metadata || (!metadata.DeletedDate && !isReplica(metadata)));
}

/** Returns the ID of the version that has a label, or an empty string. */
export function labeledVersion({ VersionIdsToStages = {} }: SecretMetadata, label: string): string {
  return Object.entries(VersionIdsToStages).find(([, labels]) => labels.includes(label))?.[0] ?? '';
}

/** Secrets Manager keeps only the day of the last read, as midnight UTC. */
export function formatLastRead(day?: number): string {
  return day ? formatDay(day) : 'Never';
}

const operations = [
  'GetSecretValue',
  'ListSecretVersionIds',
  'GetResourcePolicy',
  'PutSecretValue',
  'UpdateSecret',
  'UpdateSecretVersionStage',
  'DeleteSecret',
  'RestoreSecret',
  'TagResource',
  'UntagResource',
  'PutResourcePolicy',
  'DeleteResourcePolicy',
  'RotateSecret',
  'CancelRotateSecret',
];

/** Takes a name or an ARN. If no secret has the name, it may end in the suffix of an ARN, as in older links. */
export function loadSecret(client: Client, account: string, name: string, signal: AbortSignal): Promise<Secret> {
  const arn = name.startsWith('arn:') ? name : `arn:aws:secretsmanager:${client.region}:${account}:secret:${name}`;
  const describeAs = (SecretId: string) =>
    client.json<SecretMetadata>('secretsmanager', 'DescribeSecret', { SecretId }, { signal });
  const describe = () =>
    describeAs(name).catch((error: unknown) => {
      const missing = isDenied(error) || hasCode(error, 'ResourceNotFoundException');
      if (missing && name !== arn && secretName(arn) !== name) return describeAs(arn);
      throw error;
    });
  const actions = operations.map((operation) => `secretsmanager:${operation}`);
  return loadSubject(client, { arn, describe, actions }, signal);
}
