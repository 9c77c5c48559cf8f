import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import { useEffect, useState, type FormEvent, type ReactNode } from 'react';
import { useQuery } from '../shell/router';
import { Choice } from '../ui/Choice';
import { PeriodField } from './PeriodField';

export interface SearchField {
  /** The parameter of the page's URL. */
  name: string;
  label: string;
  hint?: string;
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

interface Props {
  /** Those without a hint appear only if a link has set them. */
  fields: SearchField[];
  shown: Record<string, string>;
  anyTime: string;
  onSearch: () => void;
  children?: ReactNode;
}

export function Filters({ fields, shown, anyTime, onSearch, children }: Props) {
  const [query, setQuery] = useQuery();
  const [texts, setTexts] = useState(() => textsOf(fields, query));
  useEffect(() => setTexts(textsOf(fields, query)), [fields, query]);

  const submit = (event: FormEvent) => {
    event.preventDefault();
    setQuery(texts);
    onSearch();
  };
  return (
    <form role="search" onSubmit={submit}>
      <div className="filters filter-grid">
        {fields
          .filter(({ name, hint }) => hint ?? query.has(name))
          .map(({ name, label, hint }) => (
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
        <PeriodField placeholder={anyTime} pending={texts} />
        <div className="wide">
          <Button variant="primary" formAction="submit">
            Search
          </Button>
        </div>
      </div>
      {children}
    </form>
  );
}
