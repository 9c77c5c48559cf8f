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
        <br />
        <b>Sign-in methods (amr):</b> {error.amr}
        <br />
        <b>Sign-in level (acr):</b> {error.acr}
      </p>
      <p>
        A team can require a value in amr or acr, such as amr=mfa for a second factor. To sign in afresh, sign out at
        the identity provider, then sign in again and use the factor.
      </p>
    </ErrorAlert>
  );
}
