import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useRef, useState, type SubmitEvent } from 'react';
import { hasCode } from '../api/errors';
import { ErrorAlert } from '../ui/ErrorAlert';
import { useAction } from '../ui/useAction';
import { clearArrival } from './arrival';
import { startSession } from './start';

const plain = { autoComplete: false, spellcheck: false, disableBrowserAutocorrect: true };

function explained(error: Error): Error {
  if (!hasCode(error, 'InvalidClientTokenId', 'SignatureDoesNotMatch')) return error;
  const advice = 'The access key is unknown or inactive, or its secret or session token is wrong. Check each field.';
  if (!hasCode(error, 'SignatureDoesNotMatch')) return new Error(advice);
  return new Error(`${advice} If they are right, a proxy may be rewriting the Host header.`);
}

export function AccessKeyForm({ primary }: { primary: boolean }) {
  const [id, setId] = useState('');
  const [secret, setSecret] = useState('');
  const [token, setToken] = useState('');
  const [submitted, setSubmitted] = useState(false);
  const form = useRef<HTMLFormElement>(null);

  const temporary = id.trim().startsWith('ASIA');
  const problems = [
    /^\w+$/.test(id.trim()) ? '' : 'Enter the access key ID, which consists of letters and digits.',
    secret.trim() ? '' : 'Enter the secret access key.',
    !temporary || /^[!-~]+$/.test(token.trim()) ? '' : 'Enter the session token of these temporary credentials.',
  ];
  const shown = submitted ? problems : [];
  const signIn = useAction(() =>
    startSession({
      accessKeyId: id.trim(),
      secretAccessKey: secret.trim(),
      sessionToken: temporary ? token.trim() : '',
    }),
  );

  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    setSubmitted(true);
    clearArrival();
    const invalid = problems.findIndex(Boolean);
    if (invalid < 0) signIn.run();
    else form.current?.querySelectorAll('input')[invalid]?.focus();
  };

  return (
    <form ref={form} onSubmit={submit} aria-label="Sign in with an access key">
      <SpaceBetween size="m">
        <FormField label="Access key ID" errorText={shown[0]} stretch>
          <Input {...plain} value={id} onChange={({ detail }) => setId(detail.value)} autoFocus={primary} />
        </FormField>
        <FormField label="Secret access key" errorText={shown[1]} stretch>
          <Input {...plain} type="password" value={secret} onChange={({ detail }) => setSecret(detail.value)} />
        </FormField>
        {temporary && (
          <FormField label="Session token" errorText={shown[2]} stretch>
            <Input {...plain} type="password" value={token} onChange={({ detail }) => setToken(detail.value)} />
          </FormField>
        )}
        {signIn.error && <ErrorAlert error={explained(signIn.error)} header="You are not signed in" />}
        <Button variant={primary ? 'primary' : 'normal'} formAction="submit" loading={signIn.running} fullWidth>
          Sign in
        </Button>
      </SpaceBetween>
    </form>
  );
}
