import Alert from '@cloudscape-design/components/alert';
import type { SearchEventsRequest } from '../api/admin.gen';
import type { Client } from '../api/client';
import { searchEvents } from '../audit/search';
import { useSession } from '../session/context';
import { formatDate, formatTime } from '../ui/format';
import { useLoad } from '../ui/useLoad';

const day = 86_400;
/** The recovery window, in days. The longest is the default. */
const [shortest, longest] = [7, 30];

/** DescribeSecret does not return the recovery window, so this takes it from the audit log. */
async function findWindow(client: Client, arn: string, deleted: number, signal: AbortSignal) {
  const query: SearchEventsRequest = {
    resources: [arn],
    operation: 'DeleteSecret',
    refused: false,
    since: Math.floor(deleted) - 1,
    limit: 1,
  };
  const [event] = (await searchEvents(client, query, { signal })).events;
  if (!event) return undefined;
  const record = JSON.parse(event.text) as { requestParameters?: { recoveryWindowInDays?: number } };
  return record.requestParameters?.recoveryWindowInDays ?? longest;
}

export function DeletionNotice({ arn, deleted, audited }: { arn: string; deleted: number; audited: boolean }) {
  const { client } = useSession();
  const { data: days } = useLoad(
    async (signal) => (audited ? findWindow(client, arn, deleted, signal) : undefined),
    [client, arn, deleted, audited],
  );
  const when = days
    ? `on ${formatTime(deleted + days * day)}`
    : `between ${formatDate(deleted + shortest * day)} and ${formatDate(deleted + longest * day)}`;
  return (
    <Alert type="warning" header="This secret is scheduled for deletion">
      Nobody can read or change it. It can be restored until it is destroyed {when}.
    </Alert>
  );
}
