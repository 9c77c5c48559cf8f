import Autosuggest from '@cloudscape-design/components/autosuggest';
import FormField from '@cloudscape-design/components/form-field';
import RadioGroup from '@cloudscape-design/components/radio-group';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { InventoryKey, ListKeyInventoryRequest } from '../api/admin.gen';
import { listKeys, maxSearchLength } from '../keys/inventory';
import { symmetric, type KeyType } from '../keys/kinds';
import { keyReference } from '../keys/links';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { useLoad } from '../ui/useLoad';
import { usePaused } from '../ui/usePaused';

const usable = { states: ['Enabled'], keyManager: 'CUSTOMER', limit: 25 };

function option({ aliases, keyArn, description }: InventoryKey) {
  return { value: aliases?.[0] ?? keyArn, description: description?.slice(0, 120) };
}

/** Searches the enabled keys of a type. Without the permissions for that, it finds none. */
function useSuggestions(typed: string, { specs, usage }: KeyType) {
  const { client } = useSession();
  const listable = useMay(['kms:ListKeys'])('kms:ListKeys');
  const search = usePaused(typed);
  return useLoad(
    async (signal) => {
      const query: ListKeyInventoryRequest = {
        ...usable,
        keySpecs: specs,
        keyUsages: [usage],
        search: search.trim().slice(0, maxSearchLength) || undefined,
      };
      return listable ? (await listKeys(client, query, signal)).keys.map(option) : [];
    },
    [client, listable, search, specs, usage],
  );
}

interface InputProps {
  label: string;
  hint: string;
  /** The type of the keys to suggest. */
  type: KeyType;
  error?: string;
  value: string;
  onChange: (value: string) => void;
}

export function KeyInput({ label, hint, type, error, value, onChange }: InputProps) {
  const { data, loading } = useSuggestions(value, type);
  return (
    <FormField label={label} constraintText={hint} errorText={error}>
      <Autosuggest
        value={value}
        options={data}
        filteringType="manual"
        statusType={loading ? 'loading' : 'finished'}
        loadingText="Searching keys"
        empty="No keys to suggest. Enter an alias, ID or ARN."
        i18nStrings={{ enteredTextLabel: (text) => `Use ${text}` }}
        onChange={({ detail }) => onChange(detail.value)}
      />
    </FormField>
  );
}

interface Props {
  /** The alias of the service's AWS managed key. */
  defaultKey: string;
  /** Is undefined for the default key. */
  value?: string;
  onChange: (value?: string) => void;
}

export function keyError(value?: string): string | undefined {
  return value?.trim() === '' ? 'Choose a key.' : undefined;
}

/** Returns the key of the field as the APIs take it, or undefined for the default key. */
export function chosenKey(value?: string): string | undefined {
  const typed = value?.trim();
  return typed && keyReference(typed);
}

export function KeyField({ defaultKey, value, onChange }: Props) {
  const items = [
    {
      value: 'default',
      label: `The default key, ${defaultKey}`,
      description: 'Everyone in this account who may read the value can also decrypt it.',
    },
    {
      value: 'own',
      label: 'A key of your choice',
      description: 'Readers also need kms:Decrypt on the key, and disabling the key stops all reads.',
    },
  ];
  return (
    <SpaceBetween size="s">
      <FormField label="Encryption">
        <RadioGroup
          items={items}
          value={value === undefined ? 'default' : 'own'}
          onChange={({ detail }) => onChange(detail.value === 'own' ? '' : undefined)}
        />
      </FormField>
      {value !== undefined && (
        <KeyInput
          label="Key"
          hint="The alias, ID or ARN of a symmetric key."
          type={symmetric}
          value={value}
          onChange={onChange}
        />
      )}
    </SpaceBetween>
  );
}
