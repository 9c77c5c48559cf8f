import Input, { type InputProps } from '@cloudscape-design/components/input';
import Select from '@cloudscape-design/components/select';
import { useEffect, useState } from 'react';
import { filters, maxSearchLength, type Filter } from './inventory';
import './keys.css';

const typingPauseMs = 250;

type Change = (name: string, value?: string) => void;

/** An input that reports its text when the user stops typing. */
function DelayedInput({ name, value, change, ...rest }: InputProps & { name: string; change: Change }) {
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

function Choice({ filter, value, change }: { filter: Filter; value: string | null; change: Change }) {
  const any = { value: '', label: 'Any' };
  const options = [any, ...filter.options.map((option) => ({ value: option.value, label: option.label }))];
  return (
    <Select
      inlineLabelText={filter.label}
      options={options}
      selectedOption={options.find((option) => option.value === value) ?? any}
      onChange={({ detail }) => change(filter.name, detail.selectedOption.value)}
    />
  );
}

export function KeyFilters({ query, change }: { query: URLSearchParams; change: Change }) {
  return (
    <div className="key-filters" role="search" aria-label="Keys">
      <div>
        <DelayedInput
          type="search"
          name="search"
          ariaLabel="Search keys"
          placeholder="Find an alias, description or key ID"
          value={query.get('search') ?? ''}
          change={change}
        />
      </div>
      {filters.map((filter) => (
        <div key={filter.name}>
          <Choice filter={filter} value={query.get(filter.name)} change={change} />
        </div>
      ))}
      <div>
        <DelayedInput
          name="tag"
          ariaLabel="Tag"
          placeholder="tag=value"
          value={query.get('tag') ?? ''}
          change={change}
        />
      </div>
    </div>
  );
}
