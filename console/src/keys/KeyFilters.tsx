import FormField from '@cloudscape-design/components/form-field';
import Input, { type InputProps } from '@cloudscape-design/components/input';
import { useEffect, useState } from 'react';
import { Choice } from '../ui/Choice';
import { filters, maxSearchLength, type Filter } from './inventory';
import './keys.css';

const typingPauseMs = 250;

type Change = (name: string, value?: string) => void;

/** An input that reports its text when the user stops typing. */
export function DelayedInput({ name, value, change, ...rest }: InputProps & { name: string; change: Change }) {
  const [typed, setTyped] = useState<string>();
  useEffect(() => {
    if (typed === undefined) return;
    const timer = setTimeout(() => {
      change(name, typed);
      setTyped(undefined);
    }, typingPauseMs);
    return () => clearTimeout(timer);
  }, [name, typed, change]);
  return (
    <Input
      {...rest}
      value={typed ?? value}
      onChange={({ detail }) => setTyped(detail.value.slice(0, maxSearchLength))}
    />
  );
}

function FilterChoice({ filter, value, change }: { filter: Filter; value: string | null; change: Change }) {
  const options = Object.fromEntries([
    ['', 'Any'] as const,
    ...filter.options.map((option) => [option.value, option.label] as const),
  ]);
  const known = filter.options.find((option) => option.value === value)?.value ?? '';
  return (
    <Choice label={filter.label} options={options} value={known} onChange={(chosen) => change(filter.name, chosen)} />
  );
}

export function KeyFilters({ query, change }: { query: URLSearchParams; change: Change }) {
  const text = (name: string) => ({ name, value: query.get(name) ?? '', change });
  return (
    <div className="filters key-filters" role="search" aria-label="Keys">
      <FormField label="Search keys" stretch>
        <DelayedInput {...text('search')} type="search" placeholder="Alias, description or key ID" />
      </FormField>
      {filters.map((filter) => (
        <FilterChoice key={filter.name} filter={filter} value={query.get(filter.name)} change={change} />
      ))}
      <FormField label="Tag" stretch>
        <DelayedInput {...text('tag')} placeholder="name=value" />
      </FormField>
    </div>
  );
}
