import Autosuggest from '@cloudscape-design/components/autosuggest';
import Checkbox from '@cloudscape-design/components/checkbox';
import FormField from '@cloudscape-design/components/form-field';
import RadioGroup from '@cloudscape-design/components/radio-group';
import { useState } from 'react';
import type { ChangeKeySharesRequest, KeyShare, ListKeySharesResponse, ShareHolder } from '../../api/admin.gen';
import type { CallOptions } from '../../api/client';
import { maxSuggestions } from '../../policy/PrincipalInput';
import { usePrincipals } from '../../policy/usePrincipals';
import { useSession } from '../../session/context';
import { Choice } from '../../ui/Choice';
import { useMounted } from '../../ui/useMounted';
import { useOverwrite, type Settings } from '../../ui/useOverwrite';
import { ActionDialog } from '../ActionDialog';
import { changeShares, holderKinds, holderOf, levelNames, listShares, shareCommand } from './api';

interface Props {
  keyId: string;
  keyName: string;
  /** The shares that the page shows. */
  shares: KeyShare[];
  /** The levels that the key offers, or for a removal those that the holder has. */
  levels: string[];
  onChanged: (change: ChangeKeySharesRequest) => void;
  onClose: () => void;
}

const descriptions: Record<string, string> = {
  use: "All of the key's cryptographic operations.",
  admin: 'Change, disable and delete this key, and share it with anyone, including themselves.',
};

const applicationField = {
  label: 'Application',
  description: 'To share with a person or a team, ask an administrator.',
};

/** A holder has at most one level of use, and may also administer the key. */
function settingName({ kind, name }: ShareHolder, level?: string): string {
  return level === 'admin' ? `the administration by ${kind} ${name}` : `the share of ${kind} ${name}`;
}

/** The list of shares gives a holder its short name, even an application that is a role. */
function asListed(holder: ShareHolder, account: string): ShareHolder {
  if (!holder.name.startsWith('arn:')) return holder;
  const app = /:role\/kmsd-app\/([^/]+)$/.exec(holder.name)?.[1];
  return app ? { kind: 'app', name: app } : holderOf(holder.name, account);
}

function settingsOf(shares: ListKeySharesResponse['shares']): Settings {
  return Object.fromEntries((shares ?? []).map((share) => [settingName(share, share.level), share.level]));
}

/** Returns the props with which an ActionDialog makes a change. */
function useChange(change: ChangeKeySharesRequest, { keyName, shares, onChanged }: Props) {
  const { client, region, identity } = useSession();
  const { keyId, who, level, remove } = change;
  const overwrite = useOverwrite(settingsOf(shares), async () => settingsOf((await listShares(client, keyId)).shares));
  const holders = who.map((each) => asListed(each, identity.account));
  const levels = level ? [level] : ['use', 'admin'];
  const names = holders.flatMap((holder) => levels.map((each) => settingName(holder, each)));
  const wanted = overwrite.sets(Object.fromEntries(names.map((name) => [name, remove ? undefined : level])));
  const send = (options: CallOptions) => changeShares(client, change, options);
  const request = { name: 'ChangeKeyShares', input: change, send };
  // The page checks the effect, unless the user has left it.
  const isShown = useMounted();
  const done = `The share of ${who.map(({ name }) => name).join()} in ${keyName} is ${remove ? 'removed' : 'saved'}`;
  const after = () => {
    onChanged(change);
    return Promise.resolve(isShown() ? undefined : `${done}, but their access was not checked.`);
  };
  return { ...wanted, request, after, calls: [], command: who.length > 0 ? shareCommand(change, region) : undefined };
}

export function ShareDialog({ onlyApps, ...props }: Props & { onlyApps: boolean }) {
  const { keyId, keyName, levels, onClose } = props;
  const { account } = useSession().identity;
  const principals = usePrincipals();
  const [kind, setKind] = useState('app');
  const [typed, setTyped] = useState('');
  const [level, setLevel] = useState('use');
  const name = typed.trim();
  const action = useChange({ keyId, who: name ? [{ kind, name }] : [], level }, props);
  const error = /[^!-~]/.test(name) ? 'A name has no spaces, accents or other characters outside ASCII.' : undefined;
  const suggestions = principals.options
    .map(({ value }) => holderOf(value, account))
    .filter((holder) => holder.kind === kind && holder.name.toLowerCase().includes(name.toLowerCase()));
  return (
    <ActionDialog
      {...action}
      title={`Share the key ${keyName}`}
      submit="Share"
      blocked={name ? error : 'Enter whom to share it with.'}
      onClose={onClose}
    >
      {!onlyApps && <Choice label="Share with" options={holderKinds} value={kind} onChange={setKind} />}
      <FormField
        {...(onlyApps ? applicationField : { label: kind === 'account' ? 'Account ID' : 'Name or ARN' })}
        errorText={error}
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
          onChange={({ detail }) => setLevel(detail.value)}
        />
      </FormField>
    </ActionDialog>
  );
}

export function RemoveDialog({ holder, ...props }: Props & { holder: ShareHolder }) {
  const { keyId, keyName, levels, onClose } = props;
  const [keepsUse, setKeepsUse] = useState(false);
  const action = useChange({ keyId, who: [holder], level: keepsUse ? 'admin' : undefined, remove: true }, props);
  return (
    <ActionDialog
      {...action}
      title={`Remove the share of ${holder.name} in ${keyName}?`}
      submit="Remove"
      onClose={onClose}
    >
      <div>The share ends at once. The console then checks whether anything else still gives them access.</div>
      {levels.length > 1 && levels.includes('admin') && (
        <Checkbox checked={keepsUse} onChange={({ detail }) => setKeepsUse(detail.checked)}>
          Remove only the right to administer the key
        </Checkbox>
      )}
    </ActionDialog>
  );
}
