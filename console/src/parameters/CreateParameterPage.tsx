import FormField from '@cloudscape-design/components/form-field';
import RadioGroup from '@cloudscape-design/components/radio-group';
import { useState } from 'react';
import type { Tag } from '../keys/api';
import { tagsError, TagsField } from '../keys/fields';
import { useMayOnNew } from '../session/useMay';
import { CreatePage } from '../values/CreatePage';
import { descriptionError, DescriptionField, NameField, tagsInput, valueError } from '../values/fields';
import { chosenKey, keyError, KeyField } from '../values/KeyField';
import { useNameCheck } from '../values/useNameCheck';
import { ValueField } from '../values/ValueField';
import {
  defaultKey,
  fullName,
  maxDescriptionLength,
  maxValueBytes,
  parameterCall,
  parameterHref,
  parametersCrumb,
} from './api';

const types = [
  { value: 'SecureString', label: 'SecureString', description: 'Encrypted under a KMS key. Use it for passwords.' },
  { value: 'String', label: 'String', description: 'Text that needs no key to be read.' },
  { value: 'StringList', label: 'StringList', description: 'Like a String, with items separated by commas.' },
];

const tiers = [
  { value: 'Standard', label: 'Standard' },
  { value: 'Advanced', label: 'Advanced', description: 'Allows 8 KiB, expiration and sharing. It cannot be undone.' },
];

function nameError(name: string): string | undefined {
  if (name === '') return 'Enter a name.';
  return /^[\w/.-]+$/.test(name) ? undefined : 'The name has a character that is not allowed.';
}

export default function CreateParameterPage() {
  const may = useMayOnNew(['ssm:AddTagsToResource']);
  const [name, setName] = useState('');
  const [type, setType] = useState('SecureString');
  const [tier, setTier] = useState('Standard');
  const [value, setValue] = useState('');
  const [description, setDescription] = useState('');
  const [key, setKey] = useState<string>();
  const [tags, setTags] = useState<Tag[]>([]);
  const secure = type === 'SecureString';
  const KeyId = secure ? chosenKey(key) : undefined;
  const call = parameterCall('PutParameter', {
    Name: fullName(name),
    Type: type,
    Value: value,
    Description: description || undefined,
    KeyId,
    Tier: tier,
    Tags: tagsInput(tags),
  });
  const nameCheck = useNameCheck('ssm:PutParameter', fullName(name));
  const errors = [
    nameError(name),
    valueError(value, maxValueBytes(tier)),
    descriptionError(description, maxDescriptionLength),
    keyError(KeyId),
    tagsError(tags),
  ];
  return (
    <CreatePage
      noun="parameter"
      name={fullName(name)}
      list={parametersCrumb()}
      call={{ ...call, confidential: 'Value' }}
      created={parameterHref(name)}
      checkName={nameCheck.passes}
      blocked={errors.find(Boolean)}
    >
      <NameField
        rule="Letters, digits and _ . -, with slashes between levels, such as /shop/db/password."
        error={nameError(name) ?? nameCheck.hint}
        inputRef={nameCheck.inputRef}
        value={name}
        onChange={setName}
      />
      <FormField label="Type">
        <RadioGroup items={types} value={type} onChange={({ detail }) => setType(detail.value)} />
      </FormField>
      <ValueField maxBytes={maxValueBytes(tier)} value={value} onChange={setValue} />
      <DescriptionField maxLength={maxDescriptionLength} value={description} onChange={setDescription} />
      {secure && <KeyField defaultKey={defaultKey} value={key} onChange={setKey} />}
      <FormField label="Tier">
        <RadioGroup items={tiers} value={tier} onChange={({ detail }) => setTier(detail.value)} />
      </FormField>
      {may('ssm:AddTagsToResource') && <TagsField value={tags} onChange={setTags} />}
    </CreatePage>
  );
}
