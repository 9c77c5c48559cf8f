import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import Input from '@cloudscape-design/components/input';
import { useState, type SubmitEvent } from 'react';
import { keyHref, keyReference } from '../keys/links';
import { parameterHref } from '../parameters/api';
import { secretHref } from '../secrets/api';
import { useSession } from '../session/context';
import { navigate } from '../shell/router';
import { Choice } from '../ui/Choice';
import { arnHref } from '../ui/ResourceLink';

const kinds = { secret: 'Secret', parameter: 'Parameter', key: 'Key' };

function targetOf(kind: string, name: string): string {
  const region = name.startsWith('arn:') ? name.split(':')[3] : undefined;
  if (kind === 'key') return keyHref(keyReference(name), { region });
  return kind === 'secret' ? secretHref(name, { region }) : parameterHref(name);
}

export function OpenByName() {
  const { identity } = useSession();
  const [kind, setKind] = useState('secret');
  const [name, setName] = useState('');
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    if (name.trim()) navigate(arnHref(name.trim(), identity.account) ?? targetOf(kind, name.trim()));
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
