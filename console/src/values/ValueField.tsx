import Checkbox from '@cloudscape-design/components/checkbox';
import FormField from '@cloudscape-design/components/form-field';
import SegmentedControl from '@cloudscape-design/components/segmented-control';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import Textarea from '@cloudscape-design/components/textarea';
import { useState } from 'react';
import { parseEnvFile, type EnvFile } from './envFile';
import { FieldRows, rowErrors } from './FieldRows';
import { confidentialInput, valueError } from './fields';
import { formatFields, isBrokenJson, parseFields, type Field } from './objectFields';

interface Props {
  label?: string;
  maxBytes: number;
  /** Is empty while the input has an error. To replace it from outside, also change the component's key. */
  value: string;
  onChange: (value: string) => void;
}

type Mode =
  | { id: 'text' }
  | { id: 'rows'; rows: Field[] }
  | { id: 'env'; file: string; expand: boolean; parsed?: EnvFile; kept: Field[] };

function rowsOf(value: string): Field[] | undefined {
  const fields = value === '' ? [{ name: '', value: '' }] : parseFields(value);
  return fields && !rowErrors(fields).some(Boolean) ? fields : undefined;
}

const sentences = (messages: string[]) =>
  messages.map((text) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`).join(' ');

function envWarnings({ references, warnings }: EnvFile): string {
  const kept = references
    ? [`${references}: references are stored as text, and so is $$. Expand references reads them as Compose does`]
    : [];
  return sentences([...kept, ...warnings]);
}

/** Returns the fields that the input stands for, or its error. */
function fieldsOf(mode: Exclude<Mode, { id: 'text' }>): Field[] | string {
  if (mode.id === 'rows') return rowErrors(mode.rows).find(Boolean) ?? mode.rows.filter(({ name }) => name);
  if (!mode.parsed) return mode.kept;
  const { values: pasted, errors, ownReferences } = mode.parsed;
  if (errors.length + ownReferences.length > 0) return sentences([...errors, ...ownReferences]);
  const types = new Map(mode.kept.map(({ name, json }) => [name, json]));
  return [
    ...mode.kept.filter(({ name }) => !pasted.has(name)),
    ...Array.from(pasted, ([name, value]) => ({ name, value, json: types.get(name) })),
  ];
}

function warningFor(value: string) {
  if (isBrokenJson(value))
    return 'This begins like JSON, but is not valid JSON. Programs that read its fields will fail.';
  return value !== value.trim() && 'The value begins or ends with a space or a line break.';
}

/** Edits a value as text, as the fields of a JSON object, or by adding the variables of a .env file. */
export function ValueField({ label = 'Value', maxBytes, value, onChange }: Props) {
  const rows = rowsOf(value);
  const kept = value === '' ? [] : parseFields(value);
  const [mode, setMode] = useState<Mode>(value && rows ? { id: 'rows', rows } : { id: 'text' });
  const edit = (next: Parameters<typeof fieldsOf>[0]) => {
    const fields = fieldsOf(next);
    setMode(next);
    onChange(typeof fields === 'string' || fields.length === 0 ? '' : formatFields(fields));
  };
  const editFile = (next: Extract<Mode, { id: 'env' }>) =>
    edit({ ...next, parsed: next.file ? parseEnvFile(next.file, { expand: next.expand, maxBytes }) : undefined });
  const result = mode.id === 'text' ? [] : fieldsOf(mode);
  const error = typeof result === 'string' ? result : undefined;
  const tooLarge = value && valueError(value, maxBytes);
  const modes = [
    { id: 'text', text: 'Text', next: { id: 'text' } as const, needs: '' },
    {
      id: 'rows',
      text: 'Fields',
      next: rows && ({ id: 'rows', rows } as const),
      needs: 'This needs a JSON object whose names all differ.',
    },
    {
      id: 'env',
      text: '.env file',
      next: kept && ({ id: 'env', file: '', expand: false, kept } as const),
      needs: 'This needs a JSON object, or no value.',
    },
  ];
  const limit = `Up to ${maxBytes / 1024} KiB. It never appears in the audit log.`;
  // Browsers send the text that they translate to a server.
  return (
    <div translate="no">
      <SpaceBetween size="s">
        <SegmentedControl
          key="mode"
          label="Form of input"
          selectedId={mode.id}
          options={modes.map(({ id, text, next, needs }) => ({
            id,
            text,
            disabled: id !== mode.id && (!next || Boolean(error)),
            disabledReason: error ?? needs,
          }))}
          onChange={({ detail }) => setMode(modes.find(({ id }) => id === detail.selectedId)?.next ?? mode)}
        />
        {mode.id === 'text' && (
          <FormField
            key="text"
            label={label}
            constraintText={limit}
            errorText={tooLarge}
            warningText={warningFor(value)}
          >
            <Textarea {...confidentialInput} value={value} rows={4} onChange={({ detail }) => onChange(detail.value)} />
          </FormField>
        )}
        {mode.id === 'rows' && (
          <FieldRows key="rows" rows={mode.rows} onChange={(next) => edit({ id: 'rows', rows: next })} />
        )}
        {mode.id === 'rows' && tooLarge && (
          <StatusIndicator key="size" type="error">
            {tooLarge}
          </StatusIndicator>
        )}
        {mode.id === 'env' && (
          <FormField
            key="env"
            label="Paste a .env file"
            description={`Each variable sets a field.${mode.kept.length > 0 ? ' The other fields stay.' : ''}`}
            constraintText={limit}
            errorText={error ?? tooLarge}
            warningText={mode.parsed && envWarnings(mode.parsed)}
          >
            <Textarea
              {...confidentialInput}
              value={mode.file}
              rows={6}
              onChange={({ detail }) => editFile({ ...mode, file: detail.value })}
            />
          </FormField>
        )}
        {mode.id === 'env' && (
          <Checkbox
            key="expand"
            checked={mode.expand}
            description="Replace ${NAME} with its value from a line above, as Docker Compose does."
            onChange={({ detail }) => editFile({ ...mode, expand: detail.checked })}
          >
            Expand references
          </Checkbox>
        )}
      </SpaceBetween>
    </div>
  );
}
