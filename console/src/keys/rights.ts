import type { AllowedPrincipal } from '../api/admin.gen';
import type { Client } from '../api/client';
import { whoMay } from '../policy/access';
import { counted } from '../policy/words';
import type { KeyMetadata } from './api';
import type { Dependent } from './dependents';
import { failed, forbidden, type PartialList, type Unchecked } from './unchecked';
import type { Key } from './useKey';

/** One way to use a key. */
export interface Use {
  action: string;
  /** What a service makes the call for, such as "secrets". It is absent for a direct call. */
  through?: string;
  context?: Record<string, string[]>;
}

/** A principal that is allowed a use. */
export interface Right extends AllowedPrincipal {
  use: Use;
  /** Is set if the right applies only to some values, and not all values under the key were checked. */
  unconfirmed?: boolean;
}

export interface RightList extends PartialList<Right> {
  unconfirmed?: Right[];
  /** The values for which the rights were looked up. It is absent if they were not. */
  values?: PartialList<Dependent>;
}

const services = [
  { name: 'secretsmanager', through: 'secrets', operations: ['Decrypt', 'GenerateDataKey'], valueKey: 'SecretARN' },
  {
    name: 'ssm',
    through: 'parameters',
    operations: ['Decrypt', 'Encrypt', 'GenerateDataKey'],
    valueKey: 'PARAMETER_ARN',
  },
  { name: 'kmip', through: 'KMIP', operations: ['Decrypt', 'GenerateDataKey'] },
];

const maxValues = 20;
const callsAtOnce = 4;

/** The operations that use a key, by its spec if that is symmetric, and otherwise by its usage. */
const keyOperations: Record<string, string> = {
  SYMMETRIC_DEFAULT:
    'Decrypt Encrypt GenerateDataKey GenerateDataKeyPair GenerateDataKeyPairWithoutPlaintext GenerateDataKeyWithoutPlaintext ReEncryptFrom ReEncryptTo',
  ENCRYPT_DECRYPT: 'Decrypt Encrypt GetPublicKey ReEncryptFrom ReEncryptTo',
  SIGN_VERIFY: 'GetPublicKey Sign Verify',
  GENERATE_VERIFY_MAC: 'GenerateMac VerifyMac',
  ENCAPSULATE_DECAPSULATE: 'Decapsulate Encapsulate GetPublicKey',
  KEY_AGREEMENT: 'DeriveSharedSecret GetPublicKey',
};

export function directActions({ KeySpec, KeyUsage }: KeyMetadata): string[] {
  const names = keyOperations[KeySpec] ?? keyOperations[KeyUsage] ?? Object.values(keyOperations).join(' ');
  return [...new Set(`DescribeKey ${names}`.split(' '))].sort().map((name) => `kms:${name}`);
}

export const isLookup = (action: string) => action === 'kms:DescribeKey' || action === 'kms:GetPublicKey';

function serviceUses({ KeySpec }: KeyMetadata, region: string): Use[] {
  if (KeySpec !== 'SYMMETRIC_DEFAULT') return [];
  return services.flatMap(({ name, through, operations }) => {
    const context = { 'kms:ViaService': [`${name}.${region}.amazonaws.com`], 'aws:ViaAWSService': ['true'] };
    return operations.map((operation) => ({ action: `kms:${operation}`, through, context }));
  });
}

/** The condition keys that describe a key as it would be after a change. One without values is absent. */
export type Assumed = Record<string, string[]>;

export const withAliases = (aliases: string[]): Assumed => ({ 'kms:ResourceAliases': aliases });

/** Asks who is allowed each use. */
export async function rightsTo(client: Client, arn: string, uses: Use[], signal: AbortSignal, assumed?: Assumed) {
  const ask = async (use: Use): Promise<Right[]> => {
    const context = { ...use.context, ...assumed };
    const { allowed } = await whoMay(client, use.action, arn, signal, context);
    return allowed.map((each) => ({ ...each, use }));
  };
  const rights: Right[][] = [];
  for (let start = 0; start < uses.length; start += callsAtOnce)
    rights.push(...(await Promise.all(uses.slice(start, start + callsAtOnce).map(ask))));
  return rights.flat();
}

export const usesOf = (rights: Right[]) => [...new Set(rights.map(({ use }) => use))];

const serviceOf = (use: Use) => services.find(({ through }) => through === use.through);

/** Reports whether a right applies only if certain values are under the key, like an application's to its secrets. */
function dependsOnValue(right: Right): boolean {
  if (serviceOf(right.use)?.valueKey === undefined) return false;
  const testsContext = right.if?.some((name) => name.startsWith('kms:encryptioncontext')) ?? false;
  // Another account's values are not known.
  return testsContext && !right.external;
}

/** Narrows a use to one value. It returns nothing if the value belongs to another service. */
function forValue(use: Use, arn: string): Use[] {
  const { name, valueKey } = serviceOf(use) ?? {};
  if (!valueKey || arn.split(':')[2] !== name) return [];
  return [{ ...use, context: { ...use.context, [`kms:EncryptionContext:${valueKey}`]: [arn] } }];
}

/** Finds who could use a key if the values were under it. */
export async function readRights(
  client: Client,
  key: KeyMetadata,
  values: PartialList<Dependent>,
  signal: AbortSignal,
  assumed?: Assumed,
): Promise<RightList> {
  const uses = [...directActions(key).map((action) => ({ action })), ...serviceUses(key, client.region)];
  const general = await rightsTo(client, key.Arn, uses, signal, assumed);
  const settled = general.filter((right) => !dependsOnValue(right));
  const candidates = general.filter(dependsOnValue);
  const open = usesOf(candidates);
  const arns = new Set(values.items.map(({ arn = '' }) => arn));
  const usesByValue = Array.from(arns, (arn) => open.flatMap((use) => forValue(use, arn))).filter(
    (each) => each.length > 0,
  );
  const specific = await rightsTo(client, key.Arn, usesByValue.slice(0, maxValues).flat(), signal, assumed);

  const unchecked: Unchecked[] = values.unchecked
    .filter(({ what }) => open.some(({ through }) => through === what))
    .map(({ what, why }) => ({ what: `the readers of ${what}`, why }));
  if (usesByValue.length > maxValues) {
    const rest = counted(usesByValue.length - maxValues, 'more value');
    unchecked.push({ what: `the readers of ${rest}`, why: `the limit is ${maxValues}` });
  }
  const skipped = usesByValue.slice(maxValues).flat();
  const uncheckedKinds = new Set([
    ...values.unchecked.map(({ what }) => what),
    ...skipped.map(({ through }) => through),
  ]);
  const unconfirmed = candidates
    .filter(({ use }) => uncheckedKinds.has(use.through))
    .map((right) => ({ ...right, unconfirmed: true }));
  return { items: [...settled, ...specific], unconfirmed, unchecked, values };
}

export const whoCanUse = 'who can use it';

/** Finds who can use a key, directly or through a service, as kmsd key show does. The first values are checked. */
export async function findRights(
  client: Client,
  { metadata, offers }: Key,
  values: PartialList<Dependent>,
  signal: AbortSignal,
): Promise<RightList> {
  // Access to the values decides for an AWS managed key, so its page links to their readers instead.
  if (metadata.KeyManager === 'AWS') return { items: [], unchecked: [] };
  if (!offers('kmsd:ExplainAccess')) return { items: [], unchecked: [forbidden(whoCanUse)] };
  try {
    return await readRights(client, metadata, values, signal);
  } catch (error) {
    return { items: [], unchecked: [failed(whoCanUse, error)] };
  }
}

export const isOtherAccount = ({ external, principal }: AllowedPrincipal) =>
  Boolean(external) && principal.type !== 'AWSService';
