import Autosuggest from '@cloudscape-design/components/autosuggest';
import FormField from '@cloudscape-design/components/form-field';
import TokenGroup from '@cloudscape-design/components/token-group';
import { useState } from 'react';
import { useSession } from '../session/context';
import { describePrincipal, isTeamRole } from './PrincipalName';
import type { Principals } from './usePrincipals';

/** More suggestions than this are slow to render, and typing narrows them. */
export const maxSuggestions = 100;

interface InputProps {
  principals: Principals;
  value: string;
  onChange: (value: string) => void;
  /** Receives the ARN of a suggestion, or the text that was entered. */
  onSelect: (value: string) => void;
  onBlur?: () => void;
}

/** Suggests the account's roles and users, and accepts any other text. */
export function PrincipalInput({
  principals: { options, loading, listed },
  value,
  onChange,
  onSelect,
  onBlur,
}: InputProps) {
  const typed = value.trim().toLowerCase();
  const exact = (text: string) => options.find(({ label }) => label === text)?.value ?? text;
  return (
    <Autosuggest
      value={value}
      options={options.filter((option) => option.value.toLowerCase().includes(typed)).slice(0, maxSuggestions)}
      filteringType="manual"
      statusType={loading ? 'loading' : 'finished'}
      loadingText="Loading roles and users"
      placeholder={listed ? 'Find a role or user, or enter an ARN' : 'Enter the ARN of a role or user'}
      empty={listed ? 'No role or user found' : 'You cannot list roles and users. Enter an ARN.'}
      i18nStrings={{ enteredTextLabel: (text) => `Use “${text}”` }}
      onChange={({ detail }) => onChange(detail.value)}
      onSelect={({ detail }) => onSelect(exact(detail.value.trim()))}
      onBlur={onBlur}
    />
  );
}

interface PickerProps {
  label: string;
  description?: string;
  errorText?: string;
  principals: Principals;
  /** In a share, a team's role stands for its local members too. */
  wholeTeams?: boolean;
  value: string[];
  onChange: (arns: string[]) => void;
}

/** Collects the principals of a statement or share. */
export function PrincipalPicker({
  label,
  description,
  errorText,
  principals,
  wholeTeams,
  value,
  onChange,
}: PickerProps) {
  const { account } = useSession().identity;
  const [text, setText] = useState('');
  const [rejected, setRejected] = useState(false);
  const add = (entered: string) => {
    const arn = /^\d{12}$/.test(entered) ? `arn:aws:iam::${entered}:root` : entered;
    const valid = /^arn:aws:(iam|sts)::\d{12}:\S+$/.test(arn);
    setRejected(!valid && entered !== '');
    if (!valid) return;
    setText('');
    if (!value.includes(arn)) onChange([...value, arn]);
  };
  const kindOf = (arn: string) => (wholeTeams && isTeamRole(arn) ? 'Team' : describePrincipal(arn, account).kind);
  const options = principals.options.map((option) => ({ ...option, labelTag: kindOf(option.value) }));
  const tokens = value.map((arn) => {
    const { name } = describePrincipal(arn, account);
    return { label: name, labelTag: kindOf(arn), dismissLabel: `Remove ${name}` };
  });
  return (
    <div>
      <FormField
        label={label}
        description={description}
        errorText={rejected ? "Choose from the list, or enter an ARN or another account's ID." : errorText}
      >
        <PrincipalInput
          principals={{ ...principals, options }}
          value={text}
          onChange={setText}
          onSelect={add}
          onBlur={() => add(text.trim())}
        />
      </FormField>
      <TokenGroup items={tokens} onDismiss={({ detail }) => onChange(value.toSpliced(detail.itemIndex, 1))} />
    </div>
  );
}
