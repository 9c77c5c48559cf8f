import Alert from '@cloudscape-design/components/alert';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import type { Client } from '../api/client';
import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import { Code } from '../ui/Code';
import { Loading } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { usePaused } from '../ui/usePaused';
import { KeyInput } from '../values/KeyField';
import { ActionDialog, type DialogProps } from './ActionDialog';
import { AboutKey, AliasValues, hasLastName, LastName, Losers } from './aliasEffects';
import { describeKey, type KeyMetadata } from './api';
import { mayProtectData, mayServeOtherAccounts } from './DependentTable';
import { specName, symmetric, typeOf } from './kinds';
import { keyReference } from './links';
import { lossesOfMove, type Losses } from './losses';
import { NotChecked } from './NotChecked';
import { useAliasTarget } from './useAliasTarget';
import { useImpact, type Impact } from './useImpact';

type Props = DialogProps & { alias: string };

async function loadTarget(client: Client, from: KeyMetadata, name: string, signal?: AbortSignal) {
  const key = await describeKey(client, keyReference(name), { signal });
  if (key.Arn === from.Arn) throw new Error('The alias already refers to this key.');
  if (key.KeyManager === 'AWS') throw new Error('An alias cannot refer to an AWS managed key.');
  if (typeOf(key) !== typeOf(from)) throw new Error(`Choose a key of the same type: ${typeOf(from).label}.`);
  if (key.KeyState !== 'Enabled') throw new Error('That key is not enabled, so every use of the alias would fail.');
  return key;
}

function LostAccess({ losses: { newKey, oldKey, gains, unchecked }, from }: { losses: Losses; from: KeyMetadata }) {
  const harmless = newKey.certain.length + newKey.possible.length + unchecked.length === 0;
  return (
    <SpaceBetween size="s">
      {harmless && <Alert>Everyone who can use this key can also use the new one.</Alert>}
      <Losers header="Loses access" rights={newKey.certain} metadata={from}>
        No rights are copied. Give them the use of the new key first.
      </Losers>
      <Losers header="May lose access" rights={newKey.possible} metadata={from}>
        Their use of the new key depends on their own account&apos;s policies, or on conditions.
      </Losers>
      <Losers header="Loses the old key" rights={oldKey.certain} metadata={from}>
        Their rights test the alias, and move with it. Share this key with them if they need old data.
      </Losers>
      <Losers header="May lose the old key" rights={oldKey.possible} metadata={from}>
        Their rights test an alias. Check whether they need this one for old data.
      </Losers>
      <Losers header="May gain access" rights={gains} metadata={from}>
        Only the new key allows this. If a Deny names this key, add the new one.
      </Losers>
    </SpaceBetween>
  );
}

function OldData({ impact, alias }: { impact: Impact; alias: string }) {
  const { region } = useSession();
  const { subject, stored } = impact;
  const from = subject.metadata;
  if (typeOf(from) === symmetric && !mayProtectData(impact)) return null;
  const mayHaveValues = stored && stored.items.length + stored.unchecked.length > 0;
  const commands = [
    mayHaveValues && kmsdCli(['key', 'move-values', from.KeyId], { to: alias, region }),
    kmsdCli(['rewrap', 'FILE...'], { 'from-key': from.KeyId, key: alias, region }),
  ];
  return (
    <div>
      {from.KeyUsage.includes('VERIFY')
        ? 'Verifying by this alias will call old signatures and MACs invalid, so verify those with the old key.'
        : 'Old data still needs the old key, and a call that names this alias will fail to decrypt it.'}{' '}
      {mayServeOtherAccounts(impact) && "Other accounts' values that store the alias are not listed. "}
      {typeOf(from) === symmetric && (
        <>
          To move old data afterward:
          <Code text={commands.filter(Boolean).join('\n')} label="Commands that move old data" />
        </>
      )}
    </div>
  );
}

const titled = (alias: string) => ({ title: `Move ${alias} to another key`, submit: 'Move alias' });

function LastNameDialog({ subject, alias, onClose }: Props) {
  const { region } = useSession();
  const command = kmsdCli(['key', 'alias', subject.metadata.KeyId, `${alias}-old`], { region });
  return (
    <ActionDialog {...titled(alias)} calls={[]} command={command} blocked="Add another alias first." onClose={onClose}>
      <LastName alias={alias} />
    </ActionDialog>
  );
}

function MoveDialog({ subject, alias, onClose }: Props) {
  const { client } = useSession();
  const from = subject.metadata;
  const impact = useImpact(subject, alias);
  const { named, rights } = impact;
  const [typed, setTyped] = useState('');
  const name = usePaused(typed.trim());
  const { data, error } = useLoad(
    async (signal) => {
      if (!name || !rights) return undefined;
      const key = await loadTarget(client, from, name, signal);
      return { key, losses: await lossesOfMove(client, subject, alias, key, rights, signal) };
    },
    [client, subject, from, alias, name, rights],
  );
  const target = name === typed.trim() ? data : undefined;
  const overwrite = useAliasTarget(alias, from.Arn, target?.key.Arn);
  const before = async () => {
    await overwrite.before();
    // UpdateAlias accepts a disabled key.
    if (target) await loadTarget(client, from, target.key.Arn);
  };
  return (
    <ActionDialog
      {...titled(alias)}
      {...overwrite}
      onClose={onClose}
      size="large"
      done={`${alias} now refers to ${name}. Keep the key ${from.KeyId} for old data and signatures.`}
      before={before}
      calls={target ? [{ operation: 'UpdateAlias', input: { AliasName: alias, TargetKeyId: target.key.Arn } }] : []}
      blocked={target ? undefined : 'Choose the new key, and wait for its comparison with this one.'}
    >
      <KeyInput
        label="New key"
        hint="The alias, ID or ARN of a key of the same type."
        type={typeOf(from)}
        error={error?.message}
        value={typed}
        onChange={setTyped}
      />
      {target && target.key.KeySpec !== from.KeySpec && (
        <Alert type="warning">
          The algorithm changes from {specName(from.KeySpec)} to {specName(target.key.KeySpec)}.
        </Alert>
      )}
      {name && !data && !error && <Loading what="who loses access" />}
      {target && <LostAccess losses={target.losses} from={from} />}
      <NotChecked unchecked={[...(named?.unchecked ?? []), ...(target?.losses.unchecked ?? [])]} />
      <AliasValues header="These follow the alias" values={named?.items}>
        They use the new key from their next version.
      </AliasValues>
      <OldData impact={impact} alias={alias} />
      <AboutKey impact={impact} />
    </ActionDialog>
  );
}

export function MoveAliasDialog(props: Props) {
  return hasLastName(props.subject) ? <LastNameDialog {...props} /> : <MoveDialog {...props} />;
}
