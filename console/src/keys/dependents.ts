import type { Client } from '../api/client';
import { toError } from '../api/errors';
import { formatRelative } from '../ui/format';
import { gaps, type Activity } from './activity';
import { allowedActions } from './api';

export interface Dependent {
  kind: string;
  name: string;
  arn?: string;
  detail: string;
}

export interface DependentList {
  items: Dependent[];
  /** A sentence for each reason why the list may be incomplete. */
  unknown: string[];
}

interface Output {
  dependents: { name: string; arn: string; current?: boolean }[];
  nextMarker?: string;
}

const kinds = [
  { kind: 'secrets', label: 'Secret', action: 'secretsmanager:ListSecrets' },
  { kind: 'parameters', label: 'Parameter', action: 'ssm:DescribeParameters' },
  { kind: 'kmipObjects', label: 'KMIP object', action: 'kmsd:ListKMIPObjects' },
];

const maxPages = 20;

/** Lists the values that the account stores under a key. */
export async function storedUnder(client: Client, keyId: string, signal: AbortSignal): Promise<DependentList> {
  const allowed = await allowedActions(
    client,
    [{ action: 'kms:ListKeys' }, ...kinds.map(({ action }) => ({ action }))],
    signal,
  );
  const found: DependentList = { items: [], unknown: [] };
  for (const { kind, label, action } of kinds) {
    try {
      const lacking = ['kms:ListKeys', action].filter((each) => !allowed.has(each));
      if (lacking.length > 0) throw new Error(`that needs ${lacking.join(' and ')}.`);
      let marker: string | undefined;
      for (let pages = 0; pages === 0 || marker; pages++) {
        if (pages === maxPages) throw new Error('there are too many.');
        const page = await client.admin<Output>('POST', '/v1/key-dependents', { keyId, kind, marker }, { signal });
        found.items.push(
          ...page.dependents.map(({ current, ...names }) => ({
            ...names,
            kind: label,
            detail: current ? 'Its current value' : 'Other versions only',
          })),
        );
        marker = page.nextMarker;
      }
    } catch (error) {
      found.unknown.push(`${label}s were not all checked: ${toError(error).message}`);
    }
  }
  return found;
}

export function workloadsOf(activity?: Activity): DependentList {
  if (!activity)
    return {
      items: [],
      unknown: ['Volumes and Kubernetes clusters were not checked: the audit log could not be read.'],
    };
  return {
    items: (activity.workloads ?? []).map(({ kind, name, lastCall }) => ({
      ...(kind === 'volume'
        ? { kind: 'Volume', name }
        : { kind: 'Kubernetes cluster', name: name.replace(/^arn:([^:]*:){4}/, ''), arn: name }),
      detail: `Last call ${formatRelative(lastCall)}`,
    })),
    unknown: gaps({ ...activity, moreCallers: activity.moreWorkloads }),
  };
}
