import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import { useCallback, useEffect, useState, type FormEvent } from 'react';
import { useSession } from '../session/context';
import { defaultRegion } from '../session/regions';
import { useQuery } from '../shell/router';
import { Choice } from '../ui/Choice';
import { awsCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import { Page } from '../ui/Page';
import { EventTable } from './EventTable';
import { attributeOf, attributes, lookup, lookupInput, type Attribute } from './lookup';
import { isoTime } from './period';
import { PeriodField } from './PeriodField';
import { useEvents } from './useEvents';

const labels = Object.fromEntries(Object.entries(attributes).map(([name, { label }]) => [name, label]));
const shown = { '': 'All events', changes: 'Changes', refused: 'Refused or failed' };

function Filters({ onSearch }: { onSearch: () => void }) {
  const [query, setQuery] = useQuery();
  const applied = attributeOf(query);
  const appliedValue = applied ? (query.get(applied) ?? '') : '';
  const [attribute, setAttribute] = useState<Attribute>(applied ?? 'resource');
  const [value, setValue] = useState(appliedValue);

  useEffect(() => {
    if (applied) setAttribute(applied);
    setValue(appliedValue);
  }, [applied, appliedValue]);

  const pending = { [applied ?? attribute]: undefined, [attribute]: value.trim() };
  const submit = (event: FormEvent) => {
    event.preventDefault();
    setQuery(pending);
    onSearch();
  };
  return (
    <form className="filters" role="search" onSubmit={submit}>
      <Choice
        label="Search by"
        options={labels}
        value={attribute}
        onChange={(name) => setAttribute(name as Attribute)}
      />
      <div className="wide">
        <FormField label="Exact value" stretch>
          <Input
            value={value}
            placeholder={attributes[attribute].hint}
            spellcheck={false}
            onChange={({ detail }) => setValue(detail.value)}
          />
        </FormField>
      </div>
      <Choice
        label="Show"
        options={shown}
        value={query.get('show') ?? ''}
        onChange={(show) => setQuery({ ...pending, show })}
      />
      <PeriodField placeholder="Last 90 days" pending={pending} />
      <div className="fixed">
        <Button variant="primary" formAction="submit">
          Search
        </Button>
      </div>
    </form>
  );
}

export default function AuditPage() {
  const { client, region } = useSession();
  const [query] = useQuery();
  const search = useEvents(useCallback(() => lookup(client, query), [client, query]));

  const input = lookupInput(query);
  const times = { StartTime: isoTime(input.StartTime), EndTime: isoTime(input.EndTime) };
  const elsewhere = region === defaultRegion ? 'another Region' : `${defaultRegion}, which has the events of IAM`;
  return (
    <Page title="Audit events" description={`The calls that this account made or received in ${region}, newest first.`}>
      <EventTable
        search={search}
        filters={<Filters onSearch={search.reload} />}
        advice={`Values must match exactly. Check the spelling, choose a longer time, or look in ${elsewhere}.`}
      />
      <CliCommand command={awsCli('cloudtrail', 'LookupEvents', { ...input, ...times }, region)} />
    </Page>
  );
}
