import Alert from '@cloudscape-design/components/alert';
import { useState } from 'react';
import type { Client } from '../api/client';
import { whoMay, type Allowed } from '../policy/access';
import { Lines } from '../policy/Lines';
import { PrincipalName } from '../policy/PrincipalName';
import { useSession } from '../session/context';
import { permitted } from '../session/permitted';
import { kmsdCli } from '../ui/cli';
import { Code } from '../ui/Code';
import { useLoad } from '../ui/useLoad';
import { usePaused } from '../ui/usePaused';
import { KeyInput } from '../values/KeyField';
import { ActionDialog, type DialogProps } from './ActionDialog';
import { describeKey, type KeyMetadata } from './api';
import { specName, symmetric, typeOf } from './kinds';
import { pendingDeletion } from './useKey';
import { keyReference } from './links';

type Props = DialogProps & { alias: string };

const maxListed = 20;

/** Returns who is allowed some use of one key but not of the other, or undefined if the user may not ask. */
async function leftBehind(client: Client, from: KeyMetadata, to: KeyMetadata, signal: AbortSignal) {
  const keys = [from.Arn, to.Arn];
  const explainable = await permitted(client, keys, (resource) => ({ action: 'kmsd:ExplainAccess', resource }), signal);
  if (explainable.length < keys.length) return undefined;
  const arns = new Set<string>();
  for (const { value } of typeOf(from).actions) {
    const [before = [], after = []] = await Promise.all(keys.map((key) => whoMay(client, value, key, signal)));
    const conditions = new Map(after.map((row) => [row.principal.arn, row.if ?? []]));
    const keeps = (row: Allowed) => conditions.get(row.principal.arn)?.every((name) => row.if?.includes(name));
    for (const row of before.filter((each) => !keeps(each))) arns.add(row.principal.arn);
  }
  return [...arns];
}

async function loadTarget(client: Client, from: KeyMetadata, name: string, signal?: AbortSignal) {
  const key = await describeKey(client, keyReference(name), { signal });
  if (key.Arn === from.Arn) throw new Error('The alias already refers to this key.');
  if (key.KeyState !== 'Enabled') throw new Error('That key is not enabled, so every use of the alias would fail.');
  return key;
}

function LeftBehind({ arns }: { arns?: string[] }) {
  if (!arns) {
    return (
      <Alert type="warning" header="It is not known who would lose access">
        The keys could not be compared. That needs kmsd:ExplainAccess on both.
      </Alert>
    );
  }
  if (arns.length === 0) return <Alert>Everyone who is listed as a user of this key can also use the new one.</Alert>;
  return (
    <Alert type="warning" header="These can use this key, but lack rights to the new one">
      <Lines
        items={arns.slice(0, maxListed).map((arn) => (
          <PrincipalName inline arn={arn} />
        ))}
      />
      {arns.length > maxListed && `There are ${arns.length - maxListed} more. `}
      Share the new key with them first.
    </Alert>
  );
}

function Consequences({ from, alias }: { from: KeyMetadata; alias: string }) {
  const { region } = useSession();
  const commands = [
    kmsdCli(['key', 'move-values', from.KeyId], { to: alias, region }),
    kmsdCli(['rewrap', 'FILE...'], { 'from-key': from.KeyId, key: alias, region }),
  ];
  return (
    <div>
      No rights are copied to the new key. Only IAM rights that test the alias move with it, and end for the old key.{' '}
      {from.KeyUsage.includes('VERIFY')
        ? 'Verifying by this alias will call old signatures and MACs invalid, so verify those with the old key.'
        : 'Old data still needs the old key, and a call that names this alias will fail to decrypt it.'}
      {typeOf(from) === symmetric && (
        <>
          <p>
            Secrets that name the alias use the new key for their next version. To move old values and files afterward:
          </p>
          <Code text={commands.join('\n')} label="Commands that move old data" />
        </>
      )}
    </div>
  );
}

export function MoveAliasDialog({ subject: { metadata: from, aliases }, alias, onClose }: Props) {
  const { client, region } = useSession();
  const [typed, setTyped] = useState('');
  const name = usePaused(typed.trim());
  const { data, error } = useLoad(
    async (signal) => {
      if (!name) return undefined;
      const key = await loadTarget(client, from, name, signal);
      return { key, behind: await leftBehind(client, from, key, signal).catch(() => undefined) };
    },
    [client, from, name],
  );
  const target = name === typed.trim() ? data : undefined;
  const props = { title: `Move ${alias} to another key`, submit: 'Move alias', onClose };
  // A key that is pending deletion can get no other name.
  if (aliases?.length === 1 && !pendingDeletion(from.KeyState)) {
    const command = kmsdCli(['key', 'alias', from.KeyId, `${alias}-old`], { region });
    return (
      <ActionDialog {...props} calls={[]} command={command} blocked="Add another alias first.">
        <Alert type="warning" header="This is the key's last name">
          Old data and signatures will still need this key. Add another alias first, such as {alias}-old.
        </Alert>
      </ActionDialog>
    );
  }
  // UpdateAlias has no precondition, and accepts a disabled key.
  const before = async () => {
    const { Arn } = await describeKey(client, alias);
    if (Arn !== from.Arn && Arn !== target?.key.Arn) throw new Error('Somebody else has moved the alias meanwhile.');
    if (target) await loadTarget(client, from, target.key.Arn);
  };
  return (
    <ActionDialog
      {...props}
      size="large"
      done={`${alias} now refers to ${name}. Keep this key for old data and signatures.`}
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
      {target && <LeftBehind arns={target.behind} />}
      <Consequences from={from} alias={alias} />
    </ActionDialog>
  );
}
