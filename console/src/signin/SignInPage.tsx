import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useEffect } from 'react';
import type { Config } from '../session/config';
import { TopBar } from '../shell/TopBar';
import { kmsdCli } from '../ui/cli';
import { Code } from '../ui/Code';
import { Loaded, Loading } from '../ui/Loaded';
import type { Load } from '../ui/useLoad';
import { AccessKeyForm } from './AccessKeyForm';
import type { Arrival } from './arrival';
import { OidcForm } from './OidcForm';
import { SignInError } from './SignInError';
import { TeamChoice } from './TeamChoice';

interface Props {
  config: Load<Config>;
  notice?: string;
  arrival: Arrival;
}

function Methods({ config, notice, arrival }: Props) {
  if (!isSecureContext) {
    return (
      <Alert type="error" header="The console needs HTTPS or localhost">
        Browsers let a page sign requests only on a secure connection. Open the cluster&apos;s HTTPS address.
      </Alert>
    );
  }
  if (arrival.running) return <Loading what="your session" />;
  if (arrival.offer) return <TeamChoice offer={arrival.offer} />;
  return (
    <Loaded state={config} what="the sign-in methods">
      {({ oidc }) => (
        <SpaceBetween size="l">
          {arrival.error && <SignInError error={arrival.error} />}
          {notice && !arrival.error && (
            <div role="status">
              <Alert>{notice}</Alert>
            </div>
          )}
          {oidc && <OidcForm config={oidc} />}
          {oidc && <div className="divider">or use an access key</div>}
          <AccessKeyForm primary={!oidc} />
          <div className="divider">or get a sign-in link in your terminal</div>
          <Code text={kmsdCli(['console'])} label="Command that prints a sign-in link" />
        </SpaceBetween>
      )}
    </Loaded>
  );
}

export function SignInPage(props: Props) {
  useEffect(() => {
    document.title = 'Sign in | kmsd';
  }, []);
  return (
    <>
      <TopBar />
      <main className="sign-in">
        <SpaceBetween size="m">
          <Container header={<Header variant="h1">Sign in</Header>}>
            <Methods {...props} />
          </Container>
          <Box variant="p" fontSize="body-s" color="text-body-secondary" textAlign="center">
            Your access key is never stored. The tab keeps a temporary credential for up to one hour. Signing out or
            closing the console&apos;s last tab removes it from the browser, but does not revoke it: a copy works until
            it expires.
          </Box>
        </SpaceBetween>
      </main>
    </>
  );
}
