import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import { CommandList } from '../ui/CommandList';
import type { Entity } from './api';
import { pathOf, teamName } from './layout';

/** Returns the commands by their purpose. There are none for a user or role that kmsd's commands do not manage. */
function commandsOf({ kind, name, path }: Entity, region: string): Record<string, string> | undefined {
  if (kind === 'User' && path === pathOf('user')) {
    const update = ['user', 'update', name];
    return {
      'Add them to a team': kmsdCli(update, { team: 'TEAM' }),
      'Take them out of a team': kmsdCli(update, { 'remove-team': 'TEAM' }),
    };
  }
  if (kind === 'Role' && path === pathOf('team')) {
    const update = ['team', 'update', teamName(name)];
    return {
      'Let it own a prefix': kmsdCli(update, { own: 'PREFIX/', region }),
      'Let it read the secrets under a prefix': kmsdCli(update, { 'read-secrets': 'PREFIX/', region }),
      'Add a member': kmsdCli(['user', 'update', 'PERSON'], { team: teamName(name) }),
    };
  }
  if (path !== pathOf('app')) return undefined;
  const update = ['app', 'update', name];
  return {
    'Let it read the secrets under a prefix': kmsdCli(update, { 'read-secrets': 'PREFIX/', region }),
    'Remove that right': kmsdCli(update, { 'remove-secret': 'PREFIX/', region }),
    ...(kind === 'User' && { 'Hand it to a team, whose members gain its rights': kmsdCli(update, { team: 'TEAM' }) }),
  };
}

/** Shows the commands that change the rights of a person, a team or an application. */
export function UpdateCommands({ entity }: { entity: Entity }) {
  const commands = commandsOf(entity, useSession().region);
  if (!commands) return null;
  const description = 'An administrator does this on the command line. For other changes, add --help.';
  return (
    <Container header={<Header description={description}>Change the rights</Header>}>
      <CommandList commands={commands} />
    </Container>
  );
}
