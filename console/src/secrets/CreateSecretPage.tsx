import { useState } from 'react';
import type { Tag } from '../keys/api';
import { tagsError, TagsField } from '../keys/fields';
import { useMayOnNew } from '../session/useMay';
import { CreatePage } from '../values/CreatePage';
import { descriptionError, DescriptionField, NameField, tagsInput, valueError } from '../values/fields';
import { chosenKey, keyError, KeyField } from '../values/KeyField';
import { useNameCheck } from '../values/useNameCheck';
import { ValueField } from '../values/ValueField';
import { defaultKey, maxDescriptionLength, maxValueBytes, secretCall, secretHref, secretsCrumb } from './api';
import { useRequestToken } from './useRequestToken';

function nameError(name: string): string | undefined {
  if (name === '') return 'Enter a name.';
  if (name.length > 512) return 'The name is longer than 512 characters.';
  return /^[\w/+=.@-]+$/.test(name) ? undefined : 'The name has a character that is not allowed.';
}

export default function CreateSecretPage() {
  const may = useMayOnNew(['secretsmanager:TagResource']);
  const [name, setName] = useState('');
  const [value, setValue] = useState('');
  const [description, setDescription] = useState('');
  const [key, setKey] = useState<string>();
  const [tags, setTags] = useState<Tag[]>([]);
  const call = secretCall('CreateSecret', {
    Name: name,
    SecretString: value,
    ClientRequestToken: useRequestToken(value),
    Description: description || undefined,
    KmsKeyId: chosenKey(key),
    Tags: tagsInput(tags),
  });
  const nameCheck = useNameCheck('secretsmanager:CreateSecret', name);
  const errors = [
    nameError(name),
    valueError(value, maxValueBytes),
    descriptionError(description, maxDescriptionLength),
    keyError(key),
    tagsError(tags),
  ];
  return (
    <CreatePage
      noun="secret"
      name={name}
      list={secretsCrumb()}
      call={{ ...call, confidential: 'SecretString' }}
      created={secretHref(name)}
      checkName={nameCheck.passes}
      blocked={errors.find(Boolean)}
    >
      <NameField
        rule="Letters, digits and / _ + = . @ -, such as shop/database."
        error={nameError(name) ?? nameCheck.hint}
        inputRef={nameCheck.inputRef}
        value={name}
        onChange={setName}
      />
      <ValueField maxBytes={maxValueBytes} value={value} onChange={setValue} />
      <DescriptionField maxLength={maxDescriptionLength} value={description} onChange={setDescription} />
      <KeyField defaultKey={defaultKey} value={key} onChange={setKey} />
      {may('secretsmanager:TagResource') && <TagsField value={tags} onChange={setTags} />}
    </CreatePage>
  );
}
