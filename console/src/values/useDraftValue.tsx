import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Checkbox from '@cloudscape-design/components/checkbox';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import type { Call } from '../keys/api';
import { useSession } from '../session/context';
import { useLeaveGuard } from '../shell/router';
import { FailureAlert } from '../ui/ErrorAlert';
import { formatCount } from '../ui/format';
import { useAction } from '../ui/useAction';
import { valueError } from './fields';
import { formatFields, lostFields, mergeFields, parseFields } from './objectFields';
import type { VersionCheck } from './useVersionCheck';
import { readValue } from './Value';
import { ValueField } from './ValueField';

interface Options {
  maxBytes: number;
  versions: VersionCheck;
  /** Reads the current value. It is absent if the user may not. */
  read?: Call;
}

const maxNames = 10;

function listOf(names: string[]): string {
  const more = names.length > maxNames ? [`${formatCount(names.length - maxNames)} more`] : [];
  return new Intl.ListFormat('en').format([...names.slice(0, maxNames), ...more]);
}

/** Asks to confirm a statement, if there is one. Another statement, or another load of the value, needs another confirmation. */
function useConfirmation(statement: string | undefined, loads = 0) {
  const [confirmed, setConfirmed] = useState<string>();
  const asked = `${loads} ${statement}`;
  const checkbox = statement && (
    <Checkbox checked={confirmed === asked} onChange={({ detail }) => setConfirmed(detail.checked ? asked : undefined)}>
      <span className="wrap">{statement}</span>
    </Checkbox>
  );
  return { checkbox, blocked: statement && confirmed !== asked ? `Confirm: ${statement}.` : undefined };
}

/** Says which fields a new value drops. Their names are known only if the user has loaded the current value. */
function lossOf(value: string, loaded: string | undefined): string | undefined {
  if (value === '') return undefined;
  if (loaded === undefined) return parseFields(value) && 'Remove any other fields that the current value has';
  const lost = lostFields(loaded, value);
  return lost.length > 0 ? `Remove the ${lost.length === 1 ? 'field' : 'fields'} ${listOf(lost)}` : undefined;
}

function hasCarriageReturns(text = ''): boolean {
  return [text, ...(parseFields(text) ?? []).map((field) => field.value)].some((each) => each.includes('\r'));
}

/** Holds a new value. It reads the current one only when the user asks for that. */
export function useDraftValue({ maxBytes, versions, read }: Options) {
  const { client } = useSession();
  const [value, setValue] = useState('');
  /** `contested` names the fields that both the user and somebody else have changed. */
  const [loaded, setLoaded] = useState<{ text: string; count: number; contested: string[] }>();
  const load = useAction((call: Call, merges: boolean) =>
    versions.rebase(async (hasChanged) => {
      const { text, binary } = await readValue(client, call);
      if (binary) throw new Error('It is binary, and cannot be edited here.');
      const merged = merges ? mergeFields(loaded?.text ?? '{}', value, text) : undefined;
      if (merges && !merged) throw new Error('It has no fields, so it cannot be combined with yours.');
      setValue(merged ? formatFields(merged.fields) : text);
      const contested = merged && (loaded || hasChanged) ? merged.contested : [];
      setLoaded({ text, count: (loaded?.count ?? 0) + 1, contested });
    }),
  );
  useLeaveGuard(value !== '');
  const loss = useConfirmation(versions.replaced === '' ? undefined : lossOf(value, loaded?.text), loaded?.count);
  const contested = loaded?.contested ?? [];
  const overruling = useConfirmation(
    contested.length > 0 ? `Replace their change of ${listOf(contested)}` : undefined,
    loaded?.count,
  );
  const mergeable = parseFields(value) && parseFields(loaded?.text ?? '{}');

  const loader = (call: Call, merges: boolean, text: string, effect: string) => (
    <div key={text}>
      <Button formAction="none" loading={load.running} onClick={() => load.run(call, merges)}>
        {text}
      </Button>
      <Box variant="small" display="block" padding={{ top: 'xxs' }}>
        {effect} It is recorded as a read by you.
      </Box>
    </div>
  );
  const loadEffect = value
    ? 'This replaces what you have entered.'
    : 'Do this to change single fields and keep the others.';
  const merger = (text: string) =>
    read && mergeable && loader(read, true, text, 'This applies your changes to the current value.');
  const offersLoad = !loaded || contested.length > 0 || Boolean(versions.checkbox);
  const editor = (
    <SpaceBetween size="m">
      {versions.checkbox}
      {overruling.checkbox}
      {loaded && versions.checkbox && merger('Keep both changes')}
      {read && offersLoad && loader(read, false, 'Load the current value', loadEffect)}
      {load.error && <FailureAlert key="error" error={load.error} what="the value" />}
      <ValueField key={loaded?.count ?? 0} label="New value" maxBytes={maxBytes} value={value} onChange={setValue} />
      {loss.checkbox}
      {!loaded && merger('Keep the other fields')}
      {hasCarriageReturns(loaded?.text) && (
        <Alert key="lines" type="warning">
          The value has carriage returns. The browser turns them into line feeds in any text that you edit.
        </Alert>
      )}
      {versions.replaced === undefined && (
        <Box key="unchecked" variant="small">
          The current version is not known, so a change by somebody else will not be noticed.
        </Box>
      )}
    </SpaceBetween>
  );
  const blocked = valueError(value, maxBytes) ?? versions.blocked ?? overruling.blocked ?? loss.blocked;
  return { value, editor, blocked };
}
