import { ListKeyDependents, type GetKeyActivityResponse, type KeyDependent } from '../api/admin.gen';
import type { Client } from '../api/client';
import { describeCall, type ParameterMetadata } from '../parameters/api';
import { listCall, type SecretMetadata } from '../secrets/api';
import { formatRelative } from '../ui/format';
import { readAll } from '../values/api';
import { allowedActions, type KeyMetadata } from './api';
import { joinLists, tryList, type PartialList } from './unchecked';

export interface Dependent {
  kind: string;
  name: string;
  arn?: string;
  detail: string;
}

const secrets = { kind: 'secrets', label: 'Secret', what: 'secrets', action: 'secretsmanager:ListSecrets' };
const parameters = { kind: 'parameters', label: 'Parameter', what: 'parameters', action: 'ssm:DescribeParameters' };
const objects = { kind: 'kmipObjects', label: 'KMIP object', what: 'KMIP objects', action: 'kmsd:ListKMIPObjects' };
const kinds = [secrets, parameters, objects];

const maxPages = 20;

/** If the question fails, every list is tried, and reports its own error. */
function allowedLists(client: Client, signal: AbortSignal): Promise<Set<string>> {
  const actions = ['kms:ListKeys', ...kinds.map(({ action }) => action)];
  const checks = actions.map((action) => ({ action }));
  return allowedActions(client, checks, signal).then(
    (allowed) => new Set(allowed.keys()),
    () => new Set(actions),
  );
}

function detailOf({ current, onlyNext }: KeyDependent): string {
  if (current) return 'Its current value';
  return onlyNext ? 'Its next version' : 'Other versions only';
}

async function readDependents(
  client: Client,
  keyId: string,
  kind: string,
  signal: AbortSignal,
): Promise<KeyDependent[]> {
  const entries: KeyDependent[] = [];
  let marker: string | undefined;
  for (let pages = 0; pages === 0 || marker; pages++) {
    if (pages === maxPages) throw new Error('too many');
    const page = await client.admin(ListKeyDependents, { keyId, kind, marker }, { signal });
    entries.push(...(page.dependents ?? []));
    marker = page.nextMarker;
  }
  return entries;
}

/** Lists the values that the account stores under a key. Only symmetric keys have any. */
export async function storedUnder(
  client: Client,
  key: KeyMetadata,
  signal: AbortSignal,
): Promise<PartialList<Dependent>> {
  if (key.KeySpec !== 'SYMMETRIC_DEFAULT') return joinLists([]);
  const allowed = await allowedLists(client, signal);
  const lists = kinds.map(({ kind, label, what, action }) =>
    tryList(what, allowed.has('kms:ListKeys') && allowed.has(action), async () => {
      const entries = await readDependents(client, key.KeyId, kind, signal);
      return entries.map((entry) => ({ kind: label, name: entry.name, arn: entry.arn, detail: detailOf(entry) }));
    }),
  );
  return joinLists(await Promise.all(lists));
}

/** Lists the values that store an alias of the key, by its name or ARN. They look it up for each new version. */
export async function storingAlias(
  client: Client,
  key: KeyMetadata,
  alias: string,
  signal: AbortSignal,
): Promise<PartialList<Dependent>> {
  if (key.KeySpec !== 'SYMMETRIC_DEFAULT') return joinLists([]);
  const allowed = await allowedLists(client, signal);
  const names = [alias, key.Arn.replace(`key/${key.KeyId}`, alias)];
  const find = ({ label, what, action }: typeof secrets, read: () => Promise<(SecretMetadata | ParameterMetadata)[]>) =>
    tryList(what, allowed.has(action), async () => {
      const values = (await read()).map((value) => ({
        kind: label,
        name: value.Name,
        arn: value.ARN,
        detail: storedKey(value),
      }));
      return values.filter(({ detail }) => names.includes(detail));
    });
  const lists = [
    find(secrets, () => readAll<SecretMetadata>(client, listCall({ deleted: true }), signal)),
    find(parameters, () => readAll<ParameterMetadata>(client, describeCall([]), signal)),
  ];
  return joinLists(await Promise.all(lists));
}

function storedKey(value: SecretMetadata | ParameterMetadata): string {
  return ('Type' in value ? value.KeyId : value.KmsKeyId) ?? '';
}

export function workloadsOf(activity?: GetKeyActivityResponse): Dependent[] {
  return (activity?.workloads ?? []).map(({ kind, name, lastCall }) => ({
    ...(kind === 'volume'
      ? { kind: 'Volume', name }
      : { kind: 'Kubernetes cluster', name: name.replace(/^arn:([^:]*:){4}/, ''), arn: name }),
    detail: `Last call ${formatRelative(lastCall)}`,
  }));
}
