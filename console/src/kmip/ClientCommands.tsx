import Box from '@cloudscape-design/components/box';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { KMIPClient } from '../api/admin.gen';
import { kmsdCli } from '../ui/cli';
import { Code } from '../ui/Code';

interface Task {
  label: string;
  effect: string;
  verb: string;
  flags?: object;
}

const renew: Task = {
  label: 'Renew the certificate',
  effect: 'This takes effect at once, even after the expiry. Install the new certificate on the client.',
  verb: 'renew',
};

const revoke: Task = {
  label: 'Revoke the client',
  effect: 'It gets no more keys, also on open connections. The objects of its group remain.',
  verb: 'revoke',
};

function revokeOlder(fingerprint: string): Task {
  const effect = 'Do this when the client uses the newer one.';
  return { label: 'Revoke the older key pair', effect, verb: 'revoke', flags: { fingerprint } };
}

function createAgain({ key, group, product }: KMIPClient): Task {
  const effect = 'After the revocation, this creates a new role and new credentials for the same objects.';
  return { label: 'Create the client again', effect, verb: 'create', flags: { key, group, product } };
}

function tasksFor(client: KMIPClient): Task[] {
  const [older, newer] = client.certificates ?? [];
  if (!client.role) return [revoke, createAgain(client)];
  return older && newer ? [renew, revokeOlder(older.fingerprint), revoke] : [renew, revoke];
}

export function ClientCommands({ client }: { client: KMIPClient }) {
  return (
    <Container header={<Header>Commands</Header>}>
      <SpaceBetween size="m">
        {tasksFor(client).map(({ label, effect, verb, flags }) => (
          <div key={label}>
            <Box variant="p">
              <strong>{label}.</strong> {effect}
            </Box>
            <Code label={label} text={kmsdCli(['kmip', 'client', verb, client.name], flags)} />
          </div>
        ))}
      </SpaceBetween>
    </Container>
  );
}
