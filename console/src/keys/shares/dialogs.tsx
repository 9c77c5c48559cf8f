import Autosuggest from '@cloudscape-design/components/autosuggest';
import Checkbox from '@cloudscape-design/components/checkbox';
import FormField from '@cloudscape-design/components/form-field';
import RadioGroup from '@cloudscape-design/components/radio-group';
import { useState } from 'react';
import { maxSuggestions } from '../../policy/PrincipalInput';
import { usePrincipals } from '../../policy/usePrincipals';
import { useSession } from '../../session/context';
import { Choice } from '../../ui/Choice';
import type { Write } from '../../ui/useWrites';
import { ActionDialog } from '../ActionDialog';
import { changeShares, holderKinds, holderOf, levelNames, shareCommand } from './api';
import type { Holder, Level, ShareChange } from './api';

interface Props {
  keyId: string;
  /** The levels that the key offers, or for a removal those that the holder has. */
  levels: Level[];
  onChanged: (change: ShareChange) => void;
  onClose: () => void;
}

const descriptions: Partial<Record<Level, string>> = {
  use: "All of the key's cryptographic operations.",
  admin: 'Change, disable and delete this key, and share it with anyone, including themselves.',
};

const applicationField = {
  label: 'Application',
  description: 'To share with a person or a team, ask an administrator.',
};

/** Returns the props with which an ActionDialog makes a change. */
function useChange(change: ShareChange, onChanged: Props['onChanged']) {
  const { client, region } = useSession();
  const before = async (write: Write) => {
    await write('Changing the shares', (invocationId) => changeShares(client, change, invocationId));
    onChanged(change);
  };
  return { before, calls: [], command: change.who.length > 0 ? shareCommand(change, region) : undefined };
}

export function ShareDialog({ keyId, levels, onlyApps, onChanged, onClose }: Props & { onlyApps: boolean }) {
  const { account } = useSession().identity;
  const principals = usePrincipals();
  const [kind, setKind] = useState<Holder['kind']>('app');
  const [typed, setTyped] = useState('');
  const [level, setLevel] = useState<Level>('use');
  const name = typed.trim();
  const action = useChange({ keyId, who: name ? [{ kind, name }] : [], level }, onChanged);
  const suggestions = principals.options
    .map(({ value }) => holderOf(value, account))
    .filter((holder) => holder.kind === kind && holder.name.toLowerCase().includes(name.toLowerCase()));
  return (
    <ActionDialog
      {...action}
      title="Share the key"
      submit="Share"
      blocked={name ? undefined : 'Enter whom to share it with.'}
      onClose={onClose}
    >
      {!onlyApps && (
        <Choice
          label="Share with"
          options={holderKinds}
          value={kind}
          onChange={(value) => setKind(value as Holder['kind'])}
        />
      )}
      <FormField
        {...(onlyApps ? applicationField : { label: kind === 'account' ? 'Account ID' : 'Name or ARN' })}
        stretch
      >
        <Autosuggest
          value={typed}
          options={suggestions.slice(0, maxSuggestions).map((holder) => ({ value: holder.name }))}
          filteringType="manual"
          i18nStrings={{ enteredTextLabel: (text) => `Use “${text}”` }}
          onChange={({ detail }) => setTyped(detail.value)}
        />
      </FormField>
      <FormField
        label="They may"
        description={`A level of use replaces the one they have.${onlyApps ? '' : ' Administration is separate.'}`}
        stretch
      >
        <RadioGroup
          items={levels.map((value) => ({ value, label: levelNames[value], description: descriptions[value] }))}
          value={level}
          onChange={({ detail }) => setLevel(detail.value as Level)}
        />
      </FormField>
    </ActionDialog>
  );
}

export function RemoveDialog({ keyId, holder, levels, onChanged, onClose }: Props & { holder: Holder }) {
  const [keepsUse, setKeepsUse] = useState(false);
  const action = useChange({ keyId, who: [holder], level: keepsUse ? 'admin' : undefined, remove: true }, onChanged);
  return (
    <ActionDialog {...action} title={`Remove the share of ${holder.name}?`} submit="Remove" onClose={onClose}>
      <div>The share ends at once. The console then checks whether anything else still gives them access.</div>
      {levels.length > 1 && levels.includes('admin') && (
        <Checkbox checked={keepsUse} onChange={({ detail }) => setKeepsUse(detail.checked)}>
          Remove only the right to administer the key
        </Checkbox>
      )}
    </ActionDialog>
  );
}
