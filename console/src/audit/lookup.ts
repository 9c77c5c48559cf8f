import type { Client } from '../api/client';
import { boundsOf, parsePeriod } from './period';
import { parseEvent, type AuditEvent } from './record';
import type { Search } from './useEvents';

/** The attributes of LookupEvents, by their names in the route's query. */
export const attributes = {
  resource: { key: 'ResourceName', label: 'Resource', hint: 'Key ID, ARN, alias, user or role' },
  event: { key: 'EventName', label: 'Event name', hint: 'Decrypt' },
  user: { key: 'Username', label: 'Caller', hint: 'User or session name, or root' },
  accessKey: { key: 'AccessKeyId', label: 'Access key ID', hint: 'AKIA…' },
  source: { key: 'EventSource', label: 'Service', hint: 'kms.amazonaws.com' },
  type: { key: 'ResourceType', label: 'Resource type', hint: 'AWS::KMS::Key' },
  eventId: { key: 'EventId', label: 'Event ID', hint: 'UUID' },
};

export type Attribute = keyof typeof attributes;

const filters: Record<string, Search['keep']> = {
  changes: ({ readOnly }: AuditEvent) => !readOnly,
  refused: ({ errorCode }: AuditEvent) => errorCode !== undefined,
};

interface Output {
  Events: { CloudTrailEvent: string; Resources?: { ResourceName: string }[] }[];
  NextToken?: string;
}

export function attributeOf(query: URLSearchParams): Attribute | undefined {
  return (Object.keys(attributes) as Attribute[]).find((name) => query.get(name));
}

/** Returns the input of LookupEvents, which takes only one attribute. */
export function lookupInput(query: URLSearchParams) {
  const name = attributeOf(query);
  const changes = query.get('show') === 'changes' ? { AttributeKey: 'ReadOnly', AttributeValue: 'false' } : undefined;
  const attribute = name ? { AttributeKey: attributes[name].key, AttributeValue: query.get(name) } : changes;
  const { since, until } = boundsOf(parsePeriod(query.get('period')));
  return { LookupAttributes: attribute && [attribute], StartTime: since, EndTime: until };
}

export function lookup(client: Client, query: URLSearchParams): Search {
  const input = lookupInput(query);
  const read: Search['read'] = async (NextToken, signal) => {
    const page = await client.json<Output>('cloudtrail', 'LookupEvents', { ...input, NextToken }, { signal });
    const events = page.Events.map(({ CloudTrailEvent, Resources = [] }) =>
      parseEvent(
        CloudTrailEvent,
        Resources.slice(0, 1).map(({ ResourceName }) => ResourceName),
      ),
    );
    return { events, next: page.NextToken };
  };
  return { read, keep: new Map(Object.entries(filters)).get(query.get('show') ?? '') };
}
