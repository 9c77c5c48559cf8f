import FormField from '@cloudscape-design/components/form-field';
import Input, { type InputProps } from '@cloudscape-design/components/input';
import Textarea from '@cloudscape-design/components/textarea';
import type { Ref } from 'react';
import type { Tag as KeyTag } from '../keys/api';
import { filledTags } from '../keys/fields';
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

/** Keeps the browser from storing a text, and from sending it to a spelling service. */
export const confidentialInput = { autoComplete: false, spellcheck: false, disableBrowserAutocorrect: true };

interface NameProps extends Props {
  rule: string;
  error?: string;
  inputRef: Ref<InputProps.Ref>;
}

export function NameField({ rule, error, inputRef, value, onChange }: NameProps) {
  return (
    <FormField label="Name" constraintText={rule} errorText={value && error}>
      <Input
        ref={inputRef}
        value={value}
        autoComplete={false}
        spellcheck={false}
        onChange={({ detail }) => onChange(detail.value)}
      />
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

export function tagRows(tags: Tag[] = []): KeyTag[] {
  return tags.map(({ Key, Value = '' }) => ({ TagKey: Key, TagValue: Value }));
}
