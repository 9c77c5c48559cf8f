import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import { useEffect, useState, type SubmitEvent } from 'react';
import { useQuery } from '../shell/router';
import { Choice } from '../ui/Choice';
import { Lookups, type Hidden } from './Lookups';
import { PeriodField } from './PeriodField';

export interface SearchField {
  /** The parameter of the page's URL. */
  name: string;
  label: string;
  hint?: string;
  /** A main field is always shown. The others appear on demand, or if they are set. */
  main?: boolean;
}

/** These match only what the cluster has verified, and never a session name. */
export const personFields: SearchField[] = [
  { name: 'email', label: 'Verified email', hint: 'ada@example.com' },
  { name: 'subject', label: 'Verified subject', hint: 'The sub claim' },
  { name: 'issuer', label: 'Issuer' },
  { name: 'userId', label: 'IAM user' },
];

export function textsOf(fields: SearchField[], query: URLSearchParams): Record<string, string | undefined> {
  return Object.fromEntries(fields.map(({ name }) => [name, query.get(name)?.trim() || undefined]));
}

/** Translates what the column Caller shows for a root user or an account into what the server searches by. */
export function callerTerm(text?: string): string | undefined {
  return text?.replace(/^root user$/i, 'root').replace(/^account (?=\d{12}$)/i, '');
}

interface Props {
  /** Those without a hint appear only if a link has set them. */
  fields: SearchField[];
  shown: Record<string, string>;
  anyTime: string;
  onSearch: () => void;
  /** Which lookups the search hides. */
  hidden: Hidden;
}

export function Filters({ fields, shown, anyTime, onSearch, hidden }: Props) {
  const [query, setQuery] = useQuery();
  const [texts, setTexts] = useState(() => textsOf(fields, query));
  const [expanded, setExpanded] = useState(false);
  useEffect(() => setTexts(textsOf(fields, query)), [fields, query]);

  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    setQuery(texts);
    onSearch();
  };
  const input = ({ name, label, hint }: SearchField) => (
    <FormField key={name} label={label} stretch>
      <Input
        value={texts[name] ?? ''}
        placeholder={hint}
        spellcheck={false}
        onChange={({ detail }) => setTexts({ ...texts, [name]: detail.value })}
      />
    </FormField>
  );
  const others = fields.filter(({ name, hint, main }) => !main && (texts[name] !== undefined || (expanded && hint)));
  const show = query.get('show') ?? '';
  const offersShow = expanded || show !== '';
  return (
    <form role="search" onSubmit={submit}>
      <div className="filters">
        {fields.filter(({ main }) => main).map(input)}
        <PeriodField placeholder={anyTime} pending={texts} />
        <div className="fixed inline-row">
          <Button variant="primary" formAction="submit">
            Search
          </Button>
          <Button
            variant="inline-link"
            formAction="none"
            ariaExpanded={expanded}
            onClick={() => setExpanded(!expanded)}
          >
            {expanded ? 'Fewer filters' : 'More filters'}
          </Button>
        </div>
      </div>
      {(offersShow || others.length > 0) && (
        <div className="filters filter-grid">
          {offersShow && (
            <Choice label="Show" options={shown} value={show} onChange={(show) => setQuery({ ...texts, show })} />
          )}
          {others.map(input)}
        </div>
      )}
      <Lookups {...hidden} pending={texts} />
    </form>
  );
}
