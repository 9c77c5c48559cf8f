import { awsCli, kmsdCli } from '../ui/cli';
import { CommandList } from '../ui/CommandList';
import type { Entity } from './api';
import { pathOf } from './layout';

/** Returns the command that replaces all of an application's access keys, whichever it runs with. */
export const revokeCommand = (name: string) => kmsdCli(['app', 'revoke', name], { 'env-file': 'FILE' });

/** Returns the commands by their purpose. */
function commandsOf({ kind, name, path }: Entity): Record<string, string> {
  if (kind === 'Role')
    return { 'After a leak, end its sessions and list what to replace': kmsdCli(['app', 'revoke', name]) };
  if (path === pathOf('app'))
    return {
      'Issue a new access key': kmsdCli(['app', 'rotate', name]),
      'After a leak, replace all its access keys and list what else to replace': revokeCommand(name),
    };
  if (path === pathOf('user'))
    return {
      'Issue a new access key': kmsdCli(['user', 'rotate', name]),
      'After a leak, delete the user and list what to replace': kmsdCli(['user', 'delete', name]),
      'Then invite them again': kmsdCli(['user', 'create', name], { team: 'TEAM', invite: true }),
    };
  return { 'Issue a new access key': awsCli('iam', 'CreateAccessKey', { UserName: name }) };
}

/** Shows the commands that replace or end the credentials of a user, or of an application's role. */
export function CredentialCommands({ entity }: { entity: Entity }) {
  return <CommandList commands={commandsOf(entity)} />;
}
