import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import Input from '@cloudscape-design/components/input';
import { useState, type SubmitEvent } from 'react';
import { keyReference } from '../keys/links';
import { parameterHref } from '../parameters/api';
import { secretHref } from '../secrets/api';
import { href, navigate } from '../shell/router';
import { Choice } from '../ui/Choice';

const kinds = { secret: 'Secret', parameter: 'Parameter', key: 'Key' };

function targetOf(kind: string, name: string): string {
  if (kind === 'key') return href(`/keys/${encodeURIComponent(keyReference(name))}`);
  return kind === 'secret' ? secretHref(name) : parameterHref(name);
}

export function OpenByName() {
  const [kind, setKind] = useState('secret');
  const [name, setName] = useState('');
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    if (name.trim()) navigate(targetOf(kind, name.trim()));
  };
  return (
    <Container
      header={
        <Header description="This works for whatever you may read, even if you may not list it.">Open by name</Header>
      }
    >
      <form className="filters" onSubmit={submit}>
        <Choice label="Type" options={kinds} value={kind} onChange={setKind} />
        <div className="wide">
          <FormField label="Name" stretch>
            <Input value={name} spellcheck={false} onChange={({ detail }) => setName(detail.value)} />
          </FormField>
        </div>
        <div className="fixed">
          <Button formAction="submit">Open</Button>
        </div>
      </form>
    </Container>
  );
}
