import AttributeEditor from '@cloudscape-design/components/attribute-editor';
import Input from '@cloudscape-design/components/input';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Textarea from '@cloudscape-design/components/textarea';
import Toggle from '@cloudscape-design/components/toggle';
import { useState } from 'react';
import { confidentialInput } from './fields';
import { isJson, type Field } from './objectFields';

/** More would make typing slow. */
export const maxRows = 200;

export function rowError({ name, value }: Field, index: number, all: Field[]): string | undefined {
  if (name === '') return value === '' ? undefined : 'Enter a name.';
  return all.findIndex((other) => other.name === name) < index ? 'Another row has this name.' : undefined;
}

/** The values are masked by a style. A password field would drop line breaks, and browsers would offer to save it. */
export function FieldRows({ rows, onChange }: { rows: Field[]; onChange: (rows: Field[]) => void }) {
  const [shown, setShown] = useState(false);
  const name = (row: Field, index: number) => (
    <Input
      {...confidentialInput}
      value={row.name}
      onChange={({ detail }) => onChange(rows.with(index, { ...row, name: detail.value }))}
    />
  );
  const value = (row: Field, index: number) => (
    <div className={shown ? undefined : 'masked'}>
      <Textarea
        {...confidentialInput}
        rows={shown && row.value.includes('\n') ? 3 : 1}
        value={row.value}
        onChange={({ detail }) => onChange(rows.with(index, { ...row, value: detail.value }))}
      />
    </div>
  );
  const warning = (row: Field) => {
    if (row.json) return !isJson(row.value) && 'This is no longer JSON, and will be stored as a string.';
    return row.value !== row.value.trim() && 'It begins or ends with a space or a line break.';
  };
  return (
    <SpaceBetween size="s">
      <Toggle checked={shown} onChange={({ detail }) => setShown(detail.checked)}>
        Show values
      </Toggle>
      <AttributeEditor
        items={rows}
        definition={[
          { label: 'Field name', control: name, errorText: (row, index) => rowError(row, index, rows) },
          { label: 'Field value', control: value, warningText: warning },
        ]}
        addButtonText="Add field"
        removeButtonText="Remove"
        removeButtonAriaLabel={(row) => `Remove field ${row.name}`}
        onAddButtonClick={() => onChange([...rows, { name: '', value: '' }])}
        onRemoveButtonClick={({ detail }) => onChange(rows.toSpliced(detail.itemIndex, 1))}
      />
    </SpaceBetween>
  );
}
