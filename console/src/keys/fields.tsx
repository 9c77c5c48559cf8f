import AttributeEditor from '@cloudscape-design/components/attribute-editor';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import Textarea from '@cloudscape-design/components/textarea';
import { formatCount } from '../ui/format';
import type { Tag } from './api';
import './keys.css';
import { aliasName } from './links';

interface Props<Value> {
  value: Value;
  onChange: (value: Value) => void;
}

interface DayRange {
  min: number;
  max: number;
}

export const rotationPeriods = { min: 90, max: 2560 };
export const waitingPeriods = { min: 7, max: 30 };
export const maxTags = 50;

export function daysError(text: string, { min, max }: DayRange): string | undefined {
  const valid = /^\d+$/.test(text) && Number(text) >= min && Number(text) <= max;
  return valid ? undefined : `Enter a whole number from ${min} to ${formatCount(max)}.`;
}

export function DaysField({ label, range, value, onChange }: Props<string> & { label: string; range: DayRange }) {
  return (
    <FormField
      label={label}
      constraintText={`${range.min} to ${formatCount(range.max)} days.`}
      errorText={daysError(value, range)}
    >
      <div className="key-number-field">
        <Input inputMode="numeric" value={value} onChange={({ detail }) => onChange(detail.value)} />
      </div>
    </FormField>
  );
}

/** Returns the alias for what the user has typed, with or without the prefix. */
export function fullAlias(typed: string): string {
  return `alias/${aliasName(typed.trim())}`;
}

export function aliasError(typed: string): string | undefined {
  const name = aliasName(typed.trim());
  if (name === '') return 'Enter an alias.';
  if (name.startsWith('aws/')) return 'Aliases that begin with aws/ are reserved for AWS managed keys.';
  if (name.length > 250) return 'Use at most 250 characters.';
  return /^[\w/-]+$/.test(name) ? undefined : 'Use only letters, digits, hyphens, underscores and slashes.';
}

export function AliasField({
  value,
  onChange,
  error,
  description,
}: Props<string> & { error?: string; description?: string }) {
  return (
    <FormField
      label="Alias"
      description={description ?? 'The name by which people and applications refer to the key.'}
      constraintText="Letters, digits, hyphens, underscores and slashes."
      errorText={error}
    >
      <Input value={value} spellcheck={false} onChange={({ detail }) => onChange(detail.value)} />
    </FormField>
  );
}

export function descriptionError(text: string): string | undefined {
  return Array.from(text).length > 8192 ? 'Use at most 8,192 characters.' : undefined;
}

export function DescriptionField({ value, onChange }: Props<string>) {
  return (
    <FormField
      label="Description"
      description="What the key protects. It appears in the audit log, so leave out anything confidential."
      errorText={descriptionError(value)}
    >
      <Textarea value={value} rows={2} onChange={({ detail }) => onChange(detail.value)} />
    </FormField>
  );
}

function tagTextError(text: string, maxLength: number): string | undefined {
  if (Array.from(text).length > maxLength) return `Use at most ${maxLength} characters.`;
  return /^[\p{L}\p{M}\p{N}\p{White_Space}_.:/=+@-]*$/u.test(text)
    ? undefined
    : 'Use only letters, digits, spaces and _ . : / = + - @.';
}

function tagKeyError({ TagKey, TagValue }: Tag, index: number, tags: Tag[]): string | undefined {
  if (TagKey === '') return TagValue === '' ? undefined : 'Enter a name for the tag.';
  if (/^aws:/i.test(TagKey)) return 'Names that begin with aws: are reserved.';
  if (tags.findIndex((other) => other.TagKey === TagKey) < index) return 'Another tag has this name.';
  return tagTextError(TagKey, 128);
}

/** Removes the spaces around names and values, which nobody sees. A stored name or value stays as it is. */
function trimmed(rows: Tag[], stored: Tag[]): Tag[] {
  return rows.map(({ TagKey, TagValue }) => {
    const old = stored.find((tag) => tag.TagKey === TagKey);
    return { TagKey: old ? TagKey : TagKey.trim(), TagValue: old?.TagValue === TagValue ? TagValue : TagValue.trim() };
  });
}

/** Returns the first error, with the name of its tag. */
export function tagsError(rows: Tag[], stored: Tag[] = []): string | undefined {
  const errors = trimmed(rows, stored).map((tag, index, tags) => {
    const error = tagKeyError(tag, index, tags) ?? tagTextError(tag.TagValue, 256);
    return error && tag.TagKey ? `Tag “${tag.TagKey}”: ${error}` : error;
  });
  return errors.find(Boolean);
}

/** Returns the tags to store, without the rows that were added and not filled in. */
export function filledTags(rows: Tag[], stored: Tag[] = []): Tag[] {
  return trimmed(rows, stored).filter(({ TagKey }) => TagKey !== '');
}

interface TagsProps extends Props<Tag[]> {
  stored?: Tag[];
  /** Whether tags can be added and changed. */
  writable?: boolean;
  /** How many of the first tags cannot be removed. */
  fixed?: number;
}

export function TagsField({ value, onChange, stored = [], writable = true, fixed = 0 }: TagsProps) {
  const nameErrors = trimmed(value, stored).map(tagKeyError);
  const isFixed = (tag: Tag) => value.indexOf(tag) < fixed;
  const input = (member: keyof Tag) => (tag: Tag, index: number) => (
    <Input
      value={tag[member]}
      readOnly={!writable || (member === 'TagKey' && isFixed(tag))}
      onChange={({ detail }) => onChange(value.with(index, { ...tag, [member]: detail.value }))}
    />
  );
  return (
    <AttributeEditor
      items={value}
      definition={[
        { label: 'Tag name', control: input('TagKey'), errorText: (_, index) => nameErrors[index] },
        { label: 'Tag value', control: input('TagValue'), errorText: ({ TagValue }) => tagTextError(TagValue, 256) },
      ]}
      addButtonText="Add tag"
      removeButtonText="Remove"
      removeButtonAriaLabel={({ TagKey }) => `Remove tag ${TagKey}`}
      hideAddButton={!writable}
      disableAddButton={value.length >= maxTags}
      isItemRemovable={(tag) => !isFixed(tag)}
      onAddButtonClick={() => onChange([...value, { TagKey: '', TagValue: '' }])}
      onRemoveButtonClick={({ detail }) => onChange(value.toSpliced(detail.itemIndex, 1))}
    />
  );
}
