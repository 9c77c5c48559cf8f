import { kmsdCli, shellQuote } from '../ui/cli';
import type { Call } from './api';

type Input = Record<string, string | undefined>;

/** Returns the command's words, its argument and its flags. It may use only the members that are listed with it. */
type Translation = [members: string, translate: (input: Input) => [string, string | undefined, object?] | undefined];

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
  CreateSecret: ['Name SecretString KmsKeyId', (i) => ['secret put', i.Name, { file, key: i.KmsKeyId }]],
  PutSecretValue: ['SecretId SecretString', (i) => ['secret put', i.SecretId, { file }]],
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
export function kmsdCommand({ operation, input }: Call, region: string): string | undefined {
  const [members = '', translate] = translations[operation] ?? [];
  const known = [...members.split(' '), 'ClientRequestToken'];
  const [words, argument, flags] = translate?.(input as Input) ?? [];
  if (!words || Object.entries(input).some(([name, value]) => value !== undefined && !known.includes(name)))
    return undefined;
  if (argument?.startsWith('-')) return `${kmsdCli(words.split(' '), { ...flags, region })} -- ${shellQuote(argument)}`;
  return kmsdCli([...words.split(' '), ...(argument === undefined ? [] : [argument])], { ...flags, region });
}
