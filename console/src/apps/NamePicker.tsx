import Autosuggest from '@cloudscape-design/components/autosuggest';
import TokenGroup from '@cloudscape-design/components/token-group';
import { useState } from 'react';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { useLoad } from '../ui/useLoad';
import { usePaused } from '../ui/usePaused';
import { wordsOf } from './fields';
import type { Source } from './suggestions';

interface Props {
  source: Source;
  /** The chosen names, each followed by a space, and then the one that is being typed. */
  value: string;
  onChange: (value: string) => void;
}

/** Chooses several names. Those that the user may not list can be typed or pasted. */
export function NamePicker({ source, value, onChange }: Props) {
  const { client } = useSession();
  const typed = value.split(/\s/).at(-1) ?? '';
  const chosen = wordsOf(value.slice(0, value.length - typed.length));
  const change = (names: string[], rest: string) => onChange([...new Set(names), rest].join(' '));

  const [used, setUsed] = useState(false);
  const may = useMay(used ? [source.needs] : []);
  const listable = may(source.needs);
  const search = usePaused(typed);
  const found = useLoad(
    async (signal) => (listable ? source.find(client, search, signal) : []),
    [client, source, listable, search],
  );
  const { data: markOf } = useLoad(
    async (signal) => (listable ? source.marks?.(client, signal) : undefined),
    [client, source, listable],
  );
  const offered = [...new Set(found.data)].filter((name) => !chosen.includes(name));
  return (
    <>
      <Autosuggest
        value={typed}
        placeholder="Choose or enter a name"
        options={offered.map((name) => ({
          value: name,
          labelTag: markOf?.(name),
          iconName: name.endsWith('/') ? 'folder' : undefined,
        }))}
        statusType={may.loading || found.loading ? 'loading' : 'finished'}
        loadingText="Searching"
        empty="Nothing to suggest. Enter a name."
        i18nStrings={{ enteredTextLabel: (text) => `Use ${text}` }}
        onFocus={() => setUsed(true)}
        onChange={({ detail }) => change(chosen, detail.value)}
        onSelect={({ detail }) => change([...chosen, detail.value], '')}
      />
      {chosen.length > 0 && (
        <TokenGroup
          items={chosen.map((label) => ({ label, dismissLabel: `Remove ${label}` }))}
          onDismiss={({ detail }) =>
            change(
              chosen.filter((_, index) => index !== detail.itemIndex),
              typed,
            )
          }
        />
      )}
    </>
  );
}
