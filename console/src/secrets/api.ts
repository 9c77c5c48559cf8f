import type { Client } from '../api/client';
import { href } from '../shell/router';
import { formatDay } from '../ui/format';
import type { Tag } from '../values/api';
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
export const secretsCrumb = { text: 'Secrets', href: '#/secrets' };

export function secretHref(name: string, query?: { region: string }): string {
  return href(`/secrets/${encodeURIComponent(name)}`, query);
}

export function secretCall(operation: string, input: object) {
  return { service: 'secretsmanager', operation, input } as const;
}

export function listCall({ search = '', prefix = '', deleted = false } = {}) {
  // A filter allows only these characters. The others would only separate words.
  const clean = (text: string) => text.replace(/[^\w :@/+=.-]/g, ' ').trim();
  const filters = [
    { Key: 'name', Values: [clean(prefix)] },
    { Key: 'all', Values: [clean(search)] },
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

/** The name may end in the suffix of the secret's ARN, as it does in links from audit events. */
export function loadSecret(client: Client, account: string, name: string, signal: AbortSignal): Promise<Secret> {
  const arn = `arn:aws:secretsmanager:${client.region}:${account}:secret:${name}`;
  const describe = () => client.json<SecretMetadata>('secretsmanager', 'DescribeSecret', { SecretId: arn }, { signal });
  const actions = operations.map((operation) => `secretsmanager:${operation}`);
  return loadSubject(client, { arn, describe, actions }, signal);
}
