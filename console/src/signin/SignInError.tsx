import { ErrorAlert } from '../ui/ErrorAlert';
import { Refusal } from './teams';

export function SignInError({ error }: { error: Error }) {
  const header = 'You are not signed in';
  if (!(error instanceof Refusal)) return <ErrorAlert error={error} header={header} />;
  return (
    <ErrorAlert error={error.reason} header={header}>
      <p>
        <b>Subject:</b> {error.subject}
        <br />
        <b>Groups:</b> {error.groups}
      </p>
    </ErrorAlert>
  );
}
