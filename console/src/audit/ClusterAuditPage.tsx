import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import { useCallback, useEffect, useState, type FormEvent } from 'react';
import type { Client } from '../api/client';
import { useSession } from '../session/context';
import { useQuery } from '../shell/router';
import { Choice } from '../ui/Choice';
import { kmsdCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import type { MissingRecords } from '../ui/MissingAlert';
import { Page } from '../ui/Page';
import { EventTable } from './EventTable';
import { boundsOf, isoTime, parsePeriod } from './period';
import { PeriodField } from './PeriodField';
import { parseEvent } from './record';
import { useEvents, type Search } from './useEvents';

const fields = [
  { name: 'key', label: 'Key', hint: 'ID, ARN or alias' },
  { name: 'principal', label: 'Caller', hint: 'Name, ARN or access key' },
  { name: 'operation', label: 'Event name', hint: 'Decrypt' },
  { name: 'account', label: 'Account', hint: '12 digits' },
];

const shown = { '': 'All events', refused: 'Refused or failed' };

interface Output {
  records?: string[];
  missing?: MissingRecords[];
  nextMarker?: string;
}

function textsOf(query: URLSearchParams): Record<string, string | undefined> {
  return Object.fromEntries(fields.map(({ name }) => [name, query.get(name)?.trim() || undefined]));
}

function inputOf(query: URLSearchParams) {
  const refused = query.get('show') === 'refused' || undefined;
  return { ...textsOf(query), refused, ...boundsOf(parsePeriod(query.get('period'))) };
}

function searchAll(client: Client, query: URLSearchParams): Search {
  const input = { ...inputOf(query), limit: 50 };
  const read: Search['read'] = async (marker, signal) => {
    const page = await client.admin<Output>('POST', '/v1/audit/search', { ...input, marker }, { signal });
    return {
      events: (page.records ?? []).map((text) => parseEvent(text)),
      next: page.nextMarker,
      missing: page.missing,
    };
  };
  return { read };
}

function Filters({ onSearch }: { onSearch: () => void }) {
  const [query, setQuery] = useQuery();
  const [texts, setTexts] = useState(() => textsOf(query));
  useEffect(() => setTexts(textsOf(query)), [query]);

  const submit = (event: FormEvent) => {
    event.preventDefault();
    setQuery(texts);
    onSearch();
  };
  return (
    <form role="search" onSubmit={submit}>
      <div className="filters">
        {fields.map(({ name, label, hint }) => (
          <FormField key={name} label={label} stretch>
            <Input
              value={texts[name] ?? ''}
              placeholder={hint}
              spellcheck={false}
              onChange={({ detail }) => setTexts({ ...texts, [name]: detail.value })}
            />
          </FormField>
        ))}
      </div>
      <div className="filters">
        <Choice
          label="Show"
          options={shown}
          value={query.get('show') ?? ''}
          onChange={(show) => setQuery({ ...texts, show })}
        />
        <PeriodField placeholder="Any time" pending={texts} />
        <div className="wide">
          <Button variant="primary" formAction="submit">
            Search
          </Button>
        </div>
      </div>
    </form>
  );
}

export default function ClusterAuditPage() {
  const { client } = useSession();
  const [query] = useQuery();
  const search = useEvents(useCallback(() => searchAll(client, query), [client, query]));

  const input = inputOf(query);
  const flags = { ...input, since: isoTime(input.since), until: isoTime(input.until) };
  return (
    <Page
      title="Audit events of all accounts"
      description="The records of every account, Region and node, newest first."
    >
      <EventTable
        search={search}
        filters={<Filters onSearch={search.reload} />}
        advice="An event must match every field exactly. Clear a field, or choose a longer time."
        showAccounts
      />
      <CliCommand command={kmsdCli(['audit', 'search'], flags)} />
    </Page>
  );
}
