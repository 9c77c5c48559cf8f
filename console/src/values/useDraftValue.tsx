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
import { useAction } from '../ui/useAction';
import { valueError } from './fields';
import { parseFields } from './objectFields';
import { readValue } from './Value';
import { ValueField } from './ValueField';

interface Options {
  maxBytes: number;
  /** The version that was current when the dialog opened, if that is known. */
  opened?: string;
  /** Reads the current version, without a value, and whether this dialog has stored it. It is absent if not allowed. */
  currentVersion?: () => Promise<{ version: string; own: boolean }>;
  /** Reads the value to start from. It is absent if the user may not. */
  read?: Call;
  /** Is set if `read` returns this earlier version. */
  earlier?: string;
}

export function overtaken(name: string): string {
  return `Your value of ${name} is stored, but somebody else stored one at the same moment. Compare the latest versions.`;
}

/** Holds a new value, and notices if somebody else stores one meanwhile. Neither service has a conditional write. */
export function useDraftValue({ maxBytes, opened, currentVersion, read, earlier }: Options) {
  const { client } = useSession();
  const [value, setValue] = useState('');
  const [base, setBase] = useState(opened);
  const [loads, setLoads] = useState(0);
  const [conflict, setConflict] = useState<{ version: string; accepted: boolean }>();
  const [carriageReturns, setCarriageReturns] = useState(false);
  const load = useAction(async (call: Call) => {
    // In this order, a value that is stored between the two calls counts as somebody else's change.
    const current = earlier ? undefined : await currentVersion?.();
    const { text, binary } = await readValue(client, call);
    if (binary) throw new Error('It is binary, and cannot be edited here.');
    setValue(text);
    setCarriageReturns(
      [text, ...(parseFields(text) ?? []).map((field) => field.value)].some((each) => each.includes('\r')),
    );
    setLoads(loads + 1);
    if (!current) return;
    setBase(current.version);
    setConflict(undefined);
  });
  useLeaveGuard(value !== '');
  const replaced = conflict?.accepted ? conflict.version : base;

  /** Fails if the current version is neither the expected one nor that of an earlier attempt. */
  async function check(): Promise<void> {
    const current = await currentVersion?.();
    if (!current || current.own || current.version === replaced) return;
    setConflict({ version: current.version, accepted: false });
    throw new Error('Somebody else has changed the value meanwhile.');
  }

  const editor = (
    <SpaceBetween size="m">
      {conflict && (
        <Checkbox
          key="conflict"
          checked={conflict.accepted}
          description="Their version stays in the history."
          onChange={({ detail }) => setConflict({ ...conflict, accepted: detail.checked })}
        >
          Replace their value with mine
        </Checkbox>
      )}
      {read && (loads === 0 || (conflict && !earlier)) && (
        <div key="load">
          <Button formAction="none" loading={load.running} onClick={() => load.run(read)}>
            {earlier ? `Load version ${earlier}` : 'Load the current value'}
          </Button>
          <Box variant="small" display="block" padding={{ top: 'xxs' }}>
            {value
              ? 'This replaces what you have entered.'
              : !earlier && 'Do this to change single fields and keep the others.'}{' '}
            It is recorded as a read by you.
          </Box>
        </div>
      )}
      {load.error && <FailureAlert key="error" error={load.error} what="the value" />}
      <ValueField key={loads} label="New value" maxBytes={maxBytes} value={value} onChange={setValue} />
      {loads === 0 && opened !== '' && parseFields(value) && (
        <Alert key="whole" type="warning">
          The new value has only these fields. None of the current value's other fields is kept.
        </Alert>
      )}
      {carriageReturns && (
        <Alert key="lines" type="warning">
          The value has carriage returns. The browser turns them into line feeds in any text that you edit.
        </Alert>
      )}
      {base === undefined && (
        <Box key="unchecked" variant="small">
          The current version is not known, so a change by somebody else will not be noticed.
        </Box>
      )}
    </SpaceBetween>
  );
  const undecided = conflict?.accepted === false ? 'Somebody else has changed the value.' : undefined;
  return { value, editor, check, replaced, blocked: valueError(value, maxBytes) ?? undecided };
}
