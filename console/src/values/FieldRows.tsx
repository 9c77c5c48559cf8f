import AttributeEditor from '@cloudscape-design/components/attribute-editor';
import Input from '@cloudscape-design/components/input';
import Pagination from '@cloudscape-design/components/pagination';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import Textarea from '@cloudscape-design/components/textarea';
import Toggle from '@cloudscape-design/components/toggle';
import { useState } from 'react';
import { confidentialInput } from './fields';
import { jsonType, type Field } from './objectFields';

/** More would make typing slow. */
const pageSize = 25;

/** Returns what is wrong with each row. All rows of a repeated name get the error, because some may be on other pages. */
export function rowErrors(rows: Field[]): (string | undefined)[] {
  const counts = new Map<string, number>();
  for (const { name } of rows) counts.set(name, (counts.get(name) ?? 0) + 1);
  return rows.map(({ name, value }) => {
    if (name === '') return value === '' ? undefined : 'Enter a name.';
    return counts.get(name) === 1 ? undefined : 'Another row has this name.';
  });
}

/** The values are masked by a style. A password field would drop line breaks, and browsers would offer to save it. */
export function FieldRows({ rows, onChange }: { rows: Field[]; onChange: (rows: Field[]) => void }) {
  const [shown, setShown] = useState(false);
  const [wanted, setPage] = useState(1);
  const pages = Math.max(Math.ceil(rows.length / pageSize), 1);
  const page = Math.min(wanted, pages);
  const [start, errors] = [(page - 1) * pageSize, rowErrors(rows)];
  const pageOf = (index: number) => Math.floor(index / pageSize) + 1;
  const hiddenError = errors.findIndex((error, index) => error !== undefined && pageOf(index) !== page);
  const name = (row: Field, index: number) => (
    <Input
      {...confidentialInput}
      value={row.name}
      onChange={({ detail }) => onChange(rows.with(start + index, { ...row, name: detail.value }))}
    />
  );
  const value = (row: Field, index: number) => (
    <div className={shown ? undefined : 'masked'}>
      <Textarea
        {...confidentialInput}
        rows={shown && row.value.includes('\n') ? 3 : 1}
        value={row.value}
        onChange={({ detail }) => onChange(rows.with(start + index, { ...row, value: detail.value }))}
      />
    </div>
  );
  const keepsType = (row: Field) => jsonType(row.value) === row.json;
  const type = (row: Field) => row.json && keepsType(row) && `JSON ${row.json}`;
  const warning = (row: Field) => {
    if (row.json) return !keepsType(row) && `This is no longer a JSON ${row.json}, and will be stored as a string.`;
    return row.value !== row.value.trim() && 'It begins or ends with a space or a line break.';
  };
  return (
    <SpaceBetween size="s">
      <Toggle checked={shown} onChange={({ detail }) => setShown(detail.checked)}>
        Show values
      </Toggle>
      {pages > 1 && (
        <Pagination
          key="pages"
          currentPageIndex={page}
          pagesCount={pages}
          onChange={({ detail }) => setPage(detail.currentPageIndex)}
        />
      )}
      {hiddenError >= 0 && (
        <StatusIndicator key="hidden" type="error">
          A row on page {pageOf(hiddenError)} has an error.
        </StatusIndicator>
      )}
      <AttributeEditor
        key="rows"
        items={rows.slice(start, start + pageSize)}
        definition={[
          { label: 'Field name', control: name, errorText: (_, index) => errors[start + index] },
          { label: 'Field value', control: value, constraintText: type, warningText: warning },
        ]}
        addButtonText="Add field"
        removeButtonText="Remove"
        removeButtonAriaLabel={(row) => `Remove field ${row.name}`}
        onAddButtonClick={() => {
          setPage(Infinity);
          onChange([...rows, { name: '', value: '' }]);
        }}
        onRemoveButtonClick={({ detail }) => onChange(rows.toSpliced(start + detail.itemIndex, 1))}
      />
    </SpaceBetween>
  );
}
