import { useCallback } from 'react';
import type { SearchEventsRequest } from '../api/admin.gen';
import { serverNow } from '../api/clock';
import { useSession, type Session } from '../session/context';
import { defaultRegion } from '../session/regions';
import { useQuery } from '../shell/router';
import { awsCli, kmsdCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import { Page } from '../ui/Page';
import { EventTable } from './EventTable';
import { Export } from './Export';
import { callerTerm, Filters, personFields, textsOf } from './Filters';
import { hidesLookups } from './Lookups';
import { OtherMatches } from './OtherMatches';
import { boundsOf, isoTime, parsePeriod } from './period';
import { searchEvents } from './search';
import { keyTerm, resourceTerms, secretTerm } from './terms';
import { useEvents, type Search } from './useEvents';

const fields = [
  { name: 'key', label: 'Key', hint: 'Alias, ID or ARN', main: true },
  { name: 'secret', label: 'Secret', hint: 'Name or ARN' },
  { name: 'resource', label: 'Other resource', hint: 'Parameter or ARN' },
  { name: 'event', label: 'Event name', hint: 'Decrypt' },
  { name: 'user', label: 'Caller', hint: 'Name, access key', main: true },
  ...personFields,
  { name: 'eventId', label: 'Event ID', hint: 'UUID' },
  { name: 'accessKey', label: 'Access key ID' },
  { name: 'source', label: 'Service' },
  { name: 'type', label: 'Resource type' },
];

const shown = {
  '': 'All events',
  changes: 'Changes',
  denied: 'Refused or failed',
  refused: 'Refused, failed or not found',
  succeeded: 'Succeeded',
};

const historySeconds = 90 * 86_400;
const beyondHistory =
  'Nothing was searched, because the period ended more than 90 days ago. An operator with kmsd:SearchAudit can run this search, on each node.';

function inputOf(query: URLSearchParams, session: Session) {
  const { key, secret, resource, user, accessKey, event, eventId, source, type } = textsOf(fields, query);
  const { email, subject, issuer, userId } = textsOf(personFields, query);
  const show = query.get('show');
  return {
    key: key && keyTerm(key),
    secret: secretTerm(secret),
    email,
    subject,
    issuer,
    user: userId,
    eventId,
    source,
    resources: resource ? resourceTerms(resource, session) : undefined,
    resourceType: type,
    principal: callerTerm(user) ?? accessKey,
    operation: event,
    refused: show === 'refused' || (show === 'succeeded' ? false : undefined),
    denied: show === 'denied' || undefined,
    readOnly: show === 'changes' ? false : undefined,
    hideLookups: hidesLookups(query, [event, eventId, user, accessKey, email, subject, userId]),
    hideOwnReads: hidesLookups(query, [eventId]),
    ...boundsOf(parsePeriod(query.get('period'))),
  } satisfies SearchEventsRequest;
}

/** Shows a command only if it can express all of the conditions. */
function SearchCommands({ input }: { input: ReturnType<typeof inputOf> }) {
  const { region, identity } = useSession();
  const { key, secret, principal, operation, refused, denied, readOnly } = input;
  const person = { email: input.email, subject: input.subject, issuer: input.issuer, user: input.user };
  const [since, until] = [isoTime(input.since), isoTime(input.until)];
  const onlyAws = {
    ResourceName: input.resources?.[0],
    EventId: input.eventId,
    EventSource: input.source,
    ResourceType: input.resourceType,
    ReadOnly: readOnly?.toString(),
  };
  const attributes = Object.entries({ ...onlyAws, EventName: operation }).flatMap(([AttributeKey, AttributeValue]) =>
    AttributeValue ? [{ AttributeKey, AttributeValue }] : [],
  );
  const lookup = { LookupAttributes: attributes.length > 0 ? attributes : undefined, StartTime: since, EndTime: until };
  const flags = {
    account: identity.account,
    key,
    secret,
    principal,
    operation,
    refused,
    denied,
    ...person,
    since,
    until,
  };
  return (
    <div>
      {refused !== false && !Object.values(onlyAws).some(Boolean) && (
        <CliCommand
          command={kmsdCli(['audit', 'search'], flags)}
          remark="It searches the Region of your profile or, for an operator, all Regions."
        />
      )}
      {attributes.length <= 1 &&
        !Object.values(person).some(Boolean) &&
        (key ?? secret ?? principal ?? refused ?? denied) === undefined && (
          <CliCommand command={awsCli('cloudtrail', 'LookupEvents', lookup, region)} />
        )}
    </div>
  );
}

export default function AuditPage() {
  const session = useSession();
  const { region } = session;
  const [query] = useQuery();
  const start = useCallback((): Search => {
    const input = inputOf(query, session);
    if (input.until !== undefined && input.until < serverNow() / 1000 - historySeconds)
      return () => Promise.reject(new Error(beyondHistory));
    return (paging, signal) => searchEvents(session.client, { ...input, ...paging }, { signal });
  }, [session, query]);
  const search = useEvents(start);

  const input = inputOf(query, session);
  // Unlike the search, the AWS CLI needs the event's exact spelling.
  const operation = input.operation && (search.data?.events[0]?.eventName ?? input.operation);
  const elsewhere = region === defaultRegion ? 'another Region' : `${defaultRegion}, which has the events of IAM`;
  const form = <Filters fields={fields} shown={shown} anyTime="Last 90 days" onSearch={search.reload} hidden={input} />;
  return (
    <Page
      title="Audit events"
      description={`The calls that this account made or received in ${region} in the last 90 days, newest first.`}
      actions={<Export found={search.data} />}
    >
      <OtherMatches />
      <EventTable
        search={search}
        filters={form}
        advice={`Values must match exactly. Check the spelling, choose a longer time, or look in ${elsewhere}.`}
      />
      <SearchCommands input={{ ...input, operation }} />
    </Page>
  );
}
