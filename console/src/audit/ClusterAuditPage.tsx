import { useCallback } from 'react';
import { SearchAudit } from '../api/admin.gen';
import type { Client } from '../api/client';
import { keyReference } from '../keys/links';
import { useSession } from '../session/context';
import { useQuery } from '../shell/router';
import { kmsdCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import { Page } from '../ui/Page';
import { EventTable } from './EventTable';
import { Export } from './Export';
import { callerTerm, Filters, personFields, textsOf } from './Filters';
import { hidesLookups } from './Lookups';
import { boundsOf, isoTime, parsePeriod } from './period';
import { parseEvent } from './record';
import { keyTerm, secretTerm } from './terms';
import { useEvents, type Search } from './useEvents';

const fields = [
  { name: 'key', label: 'Key', hint: 'ID, ARN or alias', main: true },
  { name: 'secret', label: 'Secret', hint: 'Name or ARN' },
  { name: 'principal', label: 'Caller', hint: 'Name, access key', main: true },
  { name: 'operation', label: 'Event name', hint: 'Decrypt' },
  { name: 'account', label: 'Account', hint: '12 digits' },
  ...personFields,
];

const shown = { '': 'All events', denied: 'Refused or failed', refused: 'Refused, failed or not found' };

function inputOf(query: URLSearchParams) {
  const { key, secret, principal, operation, account, email, subject, issuer, userId } = textsOf(fields, query);
  const refused = query.get('show') === 'refused' || undefined;
  return {
    key: key && keyReference(keyTerm(key)),
    secret: secretTerm(secret),
    principal: callerTerm(principal),
    operation,
    account,
    email,
    subject,
    issuer,
    user: userId,
    refused,
    denied: query.get('show') === 'denied' || undefined,
    hideLookups: hidesLookups(query, [operation, principal, email, subject, userId]),
    ...boundsOf(parsePeriod(query.get('period'))),
  };
}

function searchAll(client: Client, query: URLSearchParams): Search {
  const input = inputOf(query);
  return async (paging, signal) => {
    const { records, aliases, nextMarker, ...rest } = await client.admin(
      SearchAudit,
      { ...input, ...paging },
      { signal },
    );
    return { events: (records ?? []).map((text) => ({ ...parseEvent(text), aliases })), next: nextMarker, ...rest };
  };
}

export default function ClusterAuditPage() {
  const { client } = useSession();
  const [query] = useQuery();
  const search = useEvents(useCallback(() => searchAll(client, query), [client, query]));

  const { hideLookups, ...input } = inputOf(query);
  const flags = { ...input, since: isoTime(input.since), until: isoTime(input.until) };
  return (
    <Page
      title="Audit events of all accounts"
      description="The records of every account, Region and node, newest first."
      actions={<Export found={search.data} />}
    >
      <EventTable
        search={search}
        filters={
          <Filters fields={fields} shown={shown} anyTime="Any time" onSearch={search.reload} hidden={{ hideLookups }} />
        }
        advice="An event must match every field exactly. Clear a field, or choose a longer time."
        showAccounts
      />
      <CliCommand command={kmsdCli(['audit', 'search'], flags)} />
    </Page>
  );
}
