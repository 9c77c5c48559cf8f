import { kmsdCli } from '../ui/cli';
import type { Call, Tag } from './api';

type Input = Record<string, string | undefined> & { Tags?: Tag[] };
type Argument = string | undefined;

/** Returns the command's words, its arguments and its flags. It may use only the members that are listed with it. */
type Translation = [members: string, translate: (input: Input) => [string, Argument | Argument[], object?] | undefined];

const file = 'value.txt';

const translations: Record<string, Translation | undefined> = {
  DisableKey: ['KeyId', (i) => ['key disable', i.KeyId]],
  EnableKey: ['KeyId', (i) => ['key enable', i.KeyId]],
  ScheduleKeyDeletion: ['KeyId PendingWindowInDays', (i) => ['key delete', i.KeyId, { days: i.PendingWindowInDays }]],
  CancelKeyDeletion: ['KeyId', (i) => ['key undelete', i.KeyId]],
  RotateKeyOnDemand: ['KeyId', (i) => ['key rotate', i.KeyId]],
  EnableKeyRotation: [
    'KeyId RotationPeriodInDays',
    (i) => ['key rotate', i.KeyId, { every: `${i.RotationPeriodInDays ?? 365}d` }],
  ],
  DisableKeyRotation: ['KeyId', (i) => ['key rotate', i.KeyId, { every: 'never' }]],
  GetPublicKey: ['KeyId', (i) => ['key public', i.KeyId]],
  CreateAlias: ['AliasName TargetKeyId', (i) => ['key alias', [i.TargetKeyId, i.AliasName]]],
  UpdateAlias: ['AliasName TargetKeyId', (i) => ['key alias', [i.TargetKeyId, i.AliasName], { move: true }]],
  DeleteAlias: ['AliasName', (i) => ['key update', i.AliasName, { 'remove-alias': i.AliasName }]],
  UpdateKeyDescription: ['KeyId Description', (i) => ['key update', i.KeyId, { description: i.Description }]],
  TagResource: [
    'KeyId Tags',
    ({ KeyId, Tags = [] }) =>
      Tags.some(({ TagKey }) => TagKey.includes('='))
        ? undefined
        : ['key update', KeyId, { tag: Tags.map(({ TagKey, TagValue }) => `${TagKey}=${TagValue}`) }],
  ],
  UntagResource: ['KeyId TagKeys', (i) => ['key update', i.KeyId, { 'remove-tag': i.TagKeys }]],
  GetKeyPolicy: ['KeyId PolicyName', (i) => ['key policy', i.KeyId]],
  PutKeyPolicy: ['KeyId PolicyName Policy', (i) => ['key policy', i.KeyId, { set: 'policy.json' }]],
  CreateSecret: ['Name SecretString KmsKeyId', (i) => ['secret put', i.Name, { file, key: i.KmsKeyId }]],
  PutSecretValue: ['SecretId SecretString', (i) => ['secret put', i.SecretId, { file, replace: true }]],
  GetSecretValue: ['SecretId VersionId', (i) => ['secret get', i.SecretId, { version: i.VersionId }]],
  ListSecrets: ['', () => ['secret list', undefined]],
  ListSecretVersionIds: ['SecretId IncludeDeprecated', (i) => ['secret history', i.SecretId]],
  UpdateSecretVersionStage: [
    'SecretId VersionStage MoveToVersionId RemoveFromVersionId',
    (i) => ['secret rollback', i.SecretId, { to: i.MoveToVersionId }],
  ],
  DeleteSecret: [
    'SecretId RecoveryWindowInDays',
    (i) => ['secret delete', i.SecretId, { days: i.RecoveryWindowInDays }],
  ],
  RestoreSecret: ['SecretId', (i) => ['secret undelete', i.SecretId]],
  PutParameter: [
    'Name Value Type KeyId Overwrite Tier',
    (i) =>
      i.Tier === 'Advanced' && !i.Overwrite
        ? undefined
        : ['parameter put', i.Name, { file, type: i.Type, key: i.KeyId }],
  ],
  GetParameter: ['Name WithDecryption', (i) => ['parameter get', i.Name]],
  DescribeParameters: ['', () => ['parameter list', undefined]],
  DeleteParameter: ['Name', (i) => ['parameter delete', i.Name]],
};

/** Returns the kmsd command that does the same as a call, if there is one. */
export function kmsdCommand({ operation, input, kmsdFlags }: Call, region: string): string | undefined {
  const [members = '', translate] = translations[operation] ?? [];
  const known = [...members.split(' '), 'ClientRequestToken'];
  if (Object.entries(input).some(([name, value]) => value !== undefined && !known.includes(name))) return undefined;
  const [words, given, flags] = translate?.(input as Input) ?? [];
  if (!words) return undefined;
  const args = [given].flat().filter((argument) => argument !== undefined);
  return kmsdCli([...words.split(' '), ...args], { ...flags, ...kmsdFlags, region });
}
