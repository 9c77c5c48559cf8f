import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import { toError } from '../api/errors';
import { searchEvents, type EventQuery } from '../audit/search';
import { hasGaps } from '../audit/useEvents';
import type { NodeReport } from '../cluster/status';
import { storedUnder } from '../keys/dependents';
import { listKeys, type InventoryQuery, type KeyRow } from '../keys/inventory';
import { clientHref, firstExpiry, listClients } from '../kmip/clients';
import { counted } from '../policy/words';
import { secretHref, type SecretMetadata } from '../secrets/api';
import { isRotationLate } from '../secrets/Rotation';
import type { Session } from '../session/context';
import { defaultRegion } from '../session/regions';
import type { May } from '../session/useMay';
import { href } from '../shell/router';
import { formatRelative } from '../ui/format';

export interface Finding {
  text: string;
  /** The text and the target of the link that leads to the fix. */
  fix: string;
  href: string;
}

export interface CheckResult {
  findings: Finding[];
  /** Why there may be more. */
  partial?: string | false;
}

export interface Check {
  title: string;
  needs: string;
  /** What holds if a complete check finds nothing. */
  fine: string;
  run: (session: Session, may: May, signal: AbortSignal) => Promise<CheckResult>;
}

const daysFromNow = (days: number) => Math.floor(serverNow() / 1000) + days * 86_400;
const isBefore = (time: string | undefined, days: number) => Date.parse(time ?? '') < daysFromNow(days) * 1000;
const keyName = ({ aliases, keyId }: KeyRow) => aliases?.[0] ?? keyId;
const keyLink = ({ keyId }: KeyRow, tab?: string) => href(`/keys/${keyId}`, { tab });

/** Returns the first keys in an order, as long as they are wanted. */
async function firstKeys(client: Client, query: InventoryQuery, wanted: (key: KeyRow) => boolean, signal: AbortSignal) {
  const page = await listKeys(client, { ...query, limit: 100 }, signal);
  const keys = page.keys.filter(wanted);
  const denied = Object.keys(page.unreadable ?? {});
  const more = page.partial ?? (page.nextMarker !== undefined && keys.length === page.keys.length);
  return {
    keys,
    partial:
      denied.length > 0
        ? `You lack ${denied.join(' and ')} on some keys.`
        : more && 'There are too many keys to check all.',
  };
}

/** Finds the keys with failed calls in the last week. One busy key fills a page, so it asks again for the others. */
async function stillCalled(client: Client, keys: KeyRow[], signal: AbortSignal) {
  const called = new Set<string>();
  for (let round = 0; round < 4; round++) {
    const resources = keys.map(({ keyArn }) => keyArn).filter((arn) => !called.has(arn));
    if (resources.length === 0) return { called, complete: true };
    const page = await searchEvents(
      client,
      { resources, refused: true, since: daysFromNow(-7), limit: 200 },
      { signal },
    );
    page.events.flatMap(({ subjects }) => subjects).forEach((arn) => called.add(arn));
    if (!page.next) return { called, complete: !hasGaps(page) };
  }
  return { called, complete: false };
}

const deletions: Check['run'] = async ({ client }, may, signal) => {
  const query = { states: ['PendingDeletion', 'PendingReplicaDeletion'], sort: 'deletionDate' };
  const { keys, partial } = await firstKeys(client, query, () => true, signal);
  const calls = may('cloudtrail:LookupEvents') ? await stillCalled(client, keys, signal) : undefined;
  const findings: Finding[] = [];
  let known = keys.every(({ denied }) => calls?.complete && !denied?.includes('kms:GetKeyLastUsage'));
  let lookups = 0;
  for (const key of keys) {
    const used = key.lastUsed && !isBefore(key.lastUsed, -30) && `was used ${formatRelative(key.lastUsed)}`;
    let why = calls?.called.has(key.keyArn) ? 'is still called' : used;
    if (!why && key.keySpec === 'SYMMETRIC_DEFAULT') {
      const stored = lookups++ < 10 ? await storedUnder(client, key.keyId, signal) : undefined;
      known &&= stored?.unknown.length === 0;
      why = stored?.items[0] && `${stored.items[0].name} is stored under it`;
    }
    const when = key.deletionDate ? formatRelative(key.deletionDate) : 'after its replicas';
    if (why)
      findings.push({
        text: `${keyName(key)} will be destroyed ${when}, but ${why}.`,
        fix: 'Cancel the deletion',
        href: keyLink(key),
      });
  }
  return {
    findings,
    partial: partial || (!known && 'For some of these keys, the recent calls or stored values are not known.'),
  };
};

const imports: Check['run'] = async ({ client }, _, signal) => {
  const query = { origins: ['EXTERNAL'], states: ['Enabled', 'Disabled'], sort: 'validTo' };
  const expiring = await firstKeys(client, query, ({ validTo }) => isBefore(validTo, 30), signal);
  const gone = await firstKeys(client, { states: ['PendingImport'] }, () => true, signal);
  const findings = [...gone.keys, ...expiring.keys].map((key) => {
    const state =
      key.state === 'PendingImport' ? 'is missing or has expired' : `expires ${formatRelative(key.validTo ?? 0)}`;
    return {
      text: `The material of ${keyName(key)} ${state}. Import it with aws kms import-key-material.`,
      fix: 'Open the key',
      href: keyLink(key),
    };
  });
  return { findings, partial: expiring.partial || gone.partial };
};

const keyRotations: Check['run'] = async ({ client }, _, signal) => {
  const { keys, partial } = await firstKeys(
    client,
    { states: ['Enabled'], sort: 'nextRotation' },
    ({ nextRotation }) => isBefore(nextRotation, -1),
    signal,
  );
  const findings = keys.map((key) => ({
    text: `${keyName(key)} was due ${formatRelative(key.nextRotation ?? 0)}.`,
    fix: 'Rotate it',
    href: keyLink(key, 'rotation'),
  }));
  return { findings, partial };
};

const secretRotations: Check['run'] = async ({ client }, _, signal) => {
  const all: SecretMetadata[] = [];
  let page: { SecretList?: SecretMetadata[]; NextToken?: string } = {};
  do {
    page = await client.json(
      'secretsmanager',
      'ListSecrets',
      { MaxResults: 100, NextToken: page.NextToken },
      { signal },
    );
    all.push(...(page.SecretList ?? []));
  } while (page.NextToken && all.length < 5000);
  const findings = all.filter(isRotationLate).map(({ Name }) => ({
    text: `The rotation of ${Name} is overdue or has not finished.`,
    fix: 'See why',
    href: `${secretHref(Name)}?tab=rotation`,
  }));
  return { findings, partial: page.NextToken && `Only ${counted(all.length, 'secret')} were checked.` };
};

const certificates: Check['run'] = async ({ client }, _, signal) => {
  const findings = (await listClients(client, signal)).flatMap((each) => {
    const end = firstExpiry(each) ?? '';
    if (!isBefore(end, 30)) return [];
    return {
      text: `A certificate of ${each.name} ${isBefore(end, 0) ? 'expired' : 'expires'} ${formatRelative(end)}.`,
      fix: 'Renew it',
      href: clientHref(each.name),
    };
  });
  return { findings };
};

const cluster: Check['run'] = async ({ client }, _, signal) => {
  const { warnings = [], notReady = [] } = await client.admin<NodeReport>('GET', '/v1/status', {}, { signal });
  const findings = [...notReady, ...warnings].map((text) => ({
    text: `${text.charAt(0).toUpperCase()}${text.slice(1)}.`,
    fix: 'See the fix',
    href: href('/cluster'),
  }));
  return { findings };
};

/** Also looks in the Region that has the events of IAM. */
async function recentCalls(
  { client, region: selected }: Session,
  days: number,
  query: EventQuery,
  link: Record<string, string>,
  signal: AbortSignal,
) {
  const result: CheckResult = { findings: [] };
  for (const region of new Set([selected, defaultRegion])) {
    try {
      const page = await searchEvents(client, { ...query, since: daysFromNow(-days), limit: 100 }, { signal, region });
      const [latest, open] = [page.events[0], page.next !== undefined || hasGaps(page)];
      if (!latest && open) result.partial = `Not all events in ${region} could be searched.`;
      if (!latest) continue;
      const text = `${open ? 'At least ' : ''}${counted(page.events.length, 'call')} in ${region}. The latest was ${latest.eventName}, ${formatRelative(latest.eventTime)}.`;
      result.findings.push({
        text,
        fix: query.refused ? 'See why' : 'Review the calls',
        href: href('/audit', { ...link, period: `${days}-day`, region }),
      });
    } catch (error) {
      result.partial = `${region}: ${toError(error).message}`;
    }
  }
  return result;
}

const refusals: Check['run'] = (session, _, signal) =>
  recentCalls(session, 1, { refused: true }, { show: 'refused' }, signal);

const rootUse: Check['run'] = (session, _, signal) => {
  const principal = `arn:aws:iam::${session.identity.account}:root`;
  return recentCalls(session, 7, { principal, hideOwnReads: true }, { user: principal }, signal);
};

export const checks: Check[] = [
  { title: 'Keys that will be deleted', needs: 'kms:ListKeys', fine: 'None is in use', run: deletions },
  { title: 'Imported key material', needs: 'kms:ListKeys', fine: 'None expires within 30 days', run: imports },
  { title: 'KMIP certificates', needs: 'kmsd:ListKMIPClients', fine: 'None expires within 30 days', run: certificates },
  { title: 'Rotation of keys', needs: 'kms:ListKeys', fine: 'None is overdue', run: keyRotations },
  { title: 'Rotation of secrets', needs: 'secretsmanager:ListSecrets', fine: 'None is overdue', run: secretRotations },
  { title: 'Refused or failed calls, last day', needs: 'cloudtrail:LookupEvents', fine: 'None', run: refusals },
  { title: 'Use of the root user, last 7 days', needs: 'cloudtrail:LookupEvents', fine: 'None', run: rootUse },
  { title: 'Cluster and its certificates', needs: 'kmsd:GetStatus', fine: 'This node has no warnings', run: cluster },
];
