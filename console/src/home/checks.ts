import { GetStatus, type SearchEventsRequest } from '../api/admin.gen';
import { serverNow } from '../api/clock';
import { toError } from '../api/errors';
import { searchEvents } from '../audit/search';
import { hasGaps } from '../audit/useEvents';
import { clientHref, firstExpiry, listClients } from '../kmip/clients';
import { counted } from '../policy/words';
import type { Session } from '../session/context';
import { defaultRegion } from '../session/regions';
import { href } from '../shell/router';
import { formatRelative } from '../ui/format';
import type { Check, CheckResult } from './check';
import { deadlines } from './deadlines';

const daysFromNow = (days: number) => Math.floor(serverNow() / 1000) + days * 86_400;
const isBefore = (time: string | undefined, days: number) => Date.parse(time ?? '') < daysFromNow(days) * 1000;

const certificates: Check['run'] = async ({ client }, signal) => {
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

const cluster: Check['run'] = async ({ client }, signal) => {
  const { warnings = [], notReady = [] } = await client.admin(GetStatus, {}, { signal });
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
  query: SearchEventsRequest,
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
        fix: query.denied ? 'See why' : 'Review the calls',
        href: href('/audit', { ...link, period: `${days}-day`, region }),
      });
    } catch (error) {
      result.partial = `${region}: ${toError(error).message}`;
    }
  }
  return result;
}

const refusals: Check['run'] = (session, signal) =>
  recentCalls(session, 1, { denied: true }, { show: 'denied' }, signal);

const rootUse: Check['run'] = (session, signal) => {
  const principal = `arn:aws:iam::${session.identity.account}:root`;
  return recentCalls(session, 7, { principal, hideOwnReads: true }, { user: principal }, signal);
};

/** The checks, in the order of how much their findings put at risk. */
export const checks: Check[] = [
  {
    title: 'Cluster and its certificates',
    needs: 'kmsd:GetStatus',
    fine: 'This node has no warnings of its own',
    run: cluster,
  },
  {
    title: 'Keys that will be deleted',
    needs: 'kms:ListKeys',
    fine: 'None is in use',
    run: deadlines('keys', 'key_deletion'),
  },
  {
    title: 'Secrets that will be deleted',
    needs: 'secretsmanager:ListSecrets',
    fine: 'None is in use',
    run: deadlines('secrets', 'secret_deletion'),
  },
  {
    title: 'Imported key material',
    needs: 'kms:ListKeys',
    fine: 'None expires within 30 days',
    run: deadlines('keys', 'material_missing', 'material_expiry'),
  },
  {
    title: 'Expiring parameters',
    needs: 'ssm:DescribeParameters',
    fine: 'None expires within 30 days',
    run: deadlines('parameters', 'parameter_expiry'),
  },
  { title: 'KMIP certificates', needs: 'kmsd:ListKMIPClients', fine: 'None expires within 30 days', run: certificates },
  { title: 'Rotation of keys', needs: 'kms:ListKeys', fine: 'None is overdue', run: deadlines('keys', 'key_rotation') },
  {
    title: 'Rotation of secrets',
    needs: 'secretsmanager:ListSecrets',
    fine: 'None is overdue',
    run: deadlines('secrets', 'secret_rotation'),
  },
  { title: 'Refused or failed calls, last day', needs: 'cloudtrail:LookupEvents', fine: 'None', run: refusals },
  { title: 'Use of the root user, last 7 days', needs: 'cloudtrail:LookupEvents', fine: 'None', run: rootUse },
];
