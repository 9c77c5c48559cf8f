// These read the tag and the policy by which kmsd app update --team hands an application to a team.
import type { Client } from '../api/client';
import type { Xml } from '../api/xml';
import { isPermitted, permitted } from '../session/permitted';
import { callsAtOnce, listEntities, tagsOf, unlessMissing, type Entity } from './api';
import { pathOf, teamEntity } from './layout';

/** The unique ID of its role keeps a later team of the same name from inheriting an application. */
export interface Runner {
  team: string;
  roleId: string;
}

export type TeamApp = Runner & { name: string; arn: string };

export function runPolicyArn(team: string, account: string): string {
  return `arn:aws:iam::${account}:policy/kmsd-run/kmsd-run-${team.toLowerCase()}`;
}

/** Returns the team that an application's tag names. That team may have been deleted. */
export function runnerOf(user: Xml): Runner | undefined {
  const [, value = ''] = [...tagsOf(user)].find(([key]) => key.toLowerCase() === 'kmsd:run-by') ?? [];
  const [, team, roleId] = /^([^/]+)\/(.+)$/.exec(value) ?? [];
  return team && roleId && user.text('Path').startsWith(pathOf('app')) ? { team, roleId } : undefined;
}

/** Reports whether the viewer can see that a tag's team was deleted. */
export async function isDeleted(client: Client, account: string, { team, roleId }: Runner, signal: AbortSignal) {
  const RoleName = teamEntity(team);
  const check = { action: 'iam:GetRole', resource: `arn:aws:iam::${account}:role${pathOf('team')}${RoleName}` };
  if (!(await isPermitted(client, check, signal))) return false;
  const output = await unlessMissing(client.query('iam', 'GetRole', { RoleName }, { signal }));
  return output?.child('Role').text('RoleId') !== roleId;
}

/** Lists the applications that were handed to any team. It returns undefined unless the viewer may read all. */
export async function handedOver(client: Client, account: string, signal: AbortSignal) {
  const check = { action: 'iam:ListUsers', resource: `arn:aws:iam::${account}:user${pathOf('app')}` };
  if (!(await isPermitted(client, check, signal))) return undefined;
  const apps = await listEntities(client, 'User', signal, pathOf('app'));
  const readable = await permitted(client, apps, ({ arn }) => ({ action: 'iam:GetUser', resource: arn }), signal);
  if (readable.length < apps.length) return undefined;

  // Lists have no tags.
  const read = async ({ name, arn }: Entity) => {
    const output = await unlessMissing(client.query('iam', 'GetUser', { UserName: name }, { signal }));
    const runner = output && runnerOf(output.child('User'));
    return runner ? [{ ...runner, name, arn }] : [];
  };
  const found: TeamApp[][] = [];
  for (let start = 0; start < apps.length; start += callsAtOnce)
    found.push(...(await Promise.all(apps.slice(start, start + callsAtOnce).map(read))));
  return found.flat();
}
