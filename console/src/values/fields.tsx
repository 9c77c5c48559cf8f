import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import Textarea from '@cloudscape-design/components/textarea';
import { filledTags } from '../keys/fields';
import type { Tag as KeyTag } from '../keys/api';
import { formatCount } from '../ui/format';
import type { Tag } from './api';

interface Props {
  value: string;
  onChange: (value: string) => void;
}

function byteLength(text: string): number {
  return new TextEncoder().encode(text).length;
}

export function valueError(text: string, maxBytes: number): string | undefined {
  if (text === '') return 'Enter a value.';
  return byteLength(text) > maxBytes ? `The value is larger than ${maxBytes / 1024} KiB.` : undefined;
}

/** Keeps the browser from storing the text, and from sending it to a spelling or translation service. */
export function ValueField({
  label = 'Value',
  maxBytes,
  value,
  onChange,
}: Props & { label?: string; maxBytes: number }) {
  return (
    <div translate="no">
      <FormField
        label={label}
        constraintText={`Up to ${maxBytes / 1024} KiB. It never appears in the audit log.`}
        errorText={value && valueError(value, maxBytes)}
        warningText={value !== value.trim() && 'The value begins or ends with a space or a line break.'}
      >
        <Textarea
          value={value}
          rows={4}
          autoComplete={false}
          spellcheck={false}
          disableBrowserAutocorrect
          onChange={({ detail }) => onChange(detail.value)}
        />
      </FormField>
    </div>
  );
}

export function NameField({ rule, error, value, onChange }: Props & { rule: string; error?: string }) {
  return (
    <FormField label="Name" constraintText={rule} errorText={value && error}>
      <Input value={value} autoComplete={false} spellcheck={false} onChange={({ detail }) => onChange(detail.value)} />
    </FormField>
  );
}

export function descriptionError(text: string, maxLength: number): string | undefined {
  if (Array.from(text).length <= maxLength) return undefined;
  return `The description is longer than ${formatCount(maxLength)} characters.`;
}

export function DescriptionField({ maxLength, value, onChange }: Props & { maxLength: number }) {
  return (
    <FormField
      label="Description"
      constraintText="Optional. It is not encrypted, so leave out anything confidential."
      errorText={descriptionError(value, maxLength)}
    >
      <Textarea value={value} rows={2} onChange={({ detail }) => onChange(detail.value)} />
    </FormField>
  );
}

/** Converts the rows of the tag editor to the member Tags, which is left out if there are none. */
export function tagsInput(rows: KeyTag[]): Tag[] | undefined {
  const tags = filledTags(rows).map(({ TagKey, TagValue }) => ({ Key: TagKey, Value: TagValue }));
  return tags.length > 0 ? tags : undefined;
}
