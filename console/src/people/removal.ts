import type { Client } from '../api/client';
import { hasCode } from '../api/errors';
import type { Xml } from '../api/xml';
import { currentTags, entityOf, iamCall, listAll, tagsOf, unlessMissing, type Entity, type Kind } from '../iam/api';
import { ownPolicy, pathOf, teamName, type Owner } from '../iam/layout';
import { Lock } from '../iam/lock';
import { prefixOf } from '../iam/ownership';
import { runPolicyArn } from '../iam/runBy';
import { callName, sendWrite } from '../iam/writes';
import type { Call } from '../keys/api';
import type { Session } from '../session/context';
import type { Write } from '../ui/useWrites';

// These do what kmsd user delete and kmsd team delete do. The user or role goes last, so either can finish a removal.

export type Person = Pick<Entity, 'id' | 'name' | 'arn'>;

const deleteAttempts = 3;

function requireOwned(owner: Owner, name: string, arn: string, tags: Map<string, string>): void {
  if (tags.get(`kmsd:${owner}`)?.toLowerCase() !== name.toLowerCase()) throw notOurs(arn);
}

function notOurs(arn: string): Error {
  return new Error(`${arn} was not made by kmsd or the console. Remove it with the tool that made it.`);
}

/** These calls have no lasting invocation ID, so that a later attempt removes what was added again. */
async function deleteAll(client: Client, write: Write, calls: Call[], signal?: AbortSignal): Promise<void> {
  for (const call of calls) await write(callName(call), () => unlessMissing(sendWrite(client, call, { signal })));
}

/**
 * Makes the last call of a removal. It fails for a missing user or role, which may have been renamed, unless the
 * server recognizes the call as that of an earlier attempt.
 */
async function deleteEntity(client: Client, write: Write, kind: Kind, name: string, signal?: AbortSignal) {
  const call = iamCall(`Delete${kind}`, { [`${kind}Name`]: name });
  await write(callName(call), (invocationId) => sendWrite(client, call, { invocationId, signal }));
}

async function policiesOf(client: Client, kind: Kind, name: string, signal?: AbortSignal) {
  const named = { [`${kind}Name`]: name };
  const inline = await listAll(client, `List${kind}Policies`, 'PolicyNames', named, signal);
  const attached = await listAll(client, `ListAttached${kind}Policies`, 'AttachedPolicies', named, signal);
  const managed = attached.map((policy) => policy.text('PolicyArn'));
  return {
    inline: inline.map((policy) => policy.text()),
    managed,
    detach: managed.map((PolicyArn) => iamCall(`Detach${kind}Policy`, { ...named, PolicyArn })),
  };
}

async function deleteUser(client: Client, write: Write, UserName: string): Promise<void> {
  const keys = await listAll(client, 'ListAccessKeys', 'AccessKeyMetadata', { UserName });
  await deleteAll(
    client,
    write,
    keys.map((key) => iamCall('DeleteAccessKey', { UserName, AccessKeyId: key.text('AccessKeyId') })),
  );
  const groups = await listAll(client, 'ListGroupsForUser', 'Groups', { UserName });
  const { inline, detach } = await policiesOf(client, 'User', UserName);
  await deleteAll(client, write, [
    ...groups.map((group) => iamCall('RemoveUserFromGroup', { UserName, GroupName: group.text('GroupName') })),
    ...inline.map((PolicyName) => iamCall('DeleteUserPolicy', { UserName, PolicyName })),
    ...detach,
  ]);
  await deleteEntity(client, write, 'User', UserName);
}

/** Deletes a person's user. Like the command it takes no lock, because the person who leaves could hold it. */
export async function removePerson({ client, identity }: Session, write: Write, person: Person): Promise<void> {
  if (person.arn === identity.arn) throw new Error('You cannot remove your own user. Ask another administrator.');
  const current = (await unlessMissing(client.query('iam', 'GetUser', { UserName: person.name })))?.child('User');
  if (!current) return deleteEntity(client, write, 'User', person.name);
  if (current.text('UserId') !== person.id || current.text('Arn') !== person.arn)
    throw new Error(`The user ${person.name} was replaced or moved meanwhile. Check the list again.`);
  requireOwned('user', person.name, person.arn, tagsOf(current));
  for (let attempt = 1; ; attempt++) {
    try {
      await deleteUser(client, write, person.name);
      return;
    } catch (error) {
      // The user may just have got another key or right.
      if (!hasCode(error, 'DeleteConflict') || attempt === deleteAttempts) throw error;
    }
  }
}

/** Returns undefined if the team has no IAM group. */
async function membersOf(client: Client, GroupName: string, signal: AbortSignal): Promise<Entity[] | undefined> {
  const group = (await unlessMissing(client.query('iam', 'GetGroup', { GroupName }, { signal })))?.child('Group');
  if (!group) return undefined;
  if (group.text('Path') !== pathOf('team')) throw notOurs(group.text('Arn'));
  return (await listAll(client, 'GetGroup', 'Users', { GroupName }, signal)).map((user) => entityOf('User', user));
}

const usesOf = (policy: Xml) =>
  Number(policy.text('AttachmentCount')) + Number(policy.text('PermissionsBoundaryUsageCount'));

async function ownPolicyDeletion(
  client: Client,
  team: string,
  PolicyArn: string,
  ownUses: number,
  signal: AbortSignal,
) {
  const policy = (await unlessMissing(client.query('iam', 'GetPolicy', { PolicyArn }, { signal })))?.child('Policy');
  if (!policy) return [];
  requireOwned('team', team, PolicyArn, tagsOf(policy));
  if (usesOf(policy) > ownUses)
    throw new Error(`Another user, group or role uses ${PolicyArn}. Detach it there first.`);
  return policyDeletion(client, PolicyArn, signal);
}

async function policyDeletion(client: Client, PolicyArn: string, signal: AbortSignal): Promise<Call[]> {
  const versions = await listAll(client, 'ListPolicyVersions', 'Versions', { PolicyArn }, signal);
  const old = versions.filter((version) => version.text('IsDefaultVersion') !== 'true');
  return [
    ...old.map((version) => iamCall('DeletePolicyVersion', { PolicyArn, VersionId: version.text('VersionId') })),
    iamCall('DeletePolicy', { PolicyArn }),
  ];
}

async function deleteIfUnused(client: Client, write: Write, PolicyArn: string, signal: AbortSignal): Promise<void> {
  try {
    const policy = (await client.query('iam', 'GetPolicy', { PolicyArn }, { signal })).child('Policy');
    if (usesOf(policy) === 0) await deleteAll(client, write, await policyDeletion(client, PolicyArn, signal), signal);
  } catch {
    // A policy that nobody has gives no right, so it may stay.
  }
}

/** Deletes a team. It fails before any change if that would affect anything else. */
async function deleteTeam({ client, identity }: Session, write: Write, { name }: Entity, signal: AbortSignal) {
  const group = await membersOf(client, name, signal);
  const members = group ?? [];
  const holders: Kind[] = group ? ['Role', 'Group'] : ['Role'];
  const policies = await Promise.all(holders.map((kind) => policiesOf(client, kind, name, signal)));
  const profiles = await listAll(client, 'ListInstanceProfilesForRole', 'InstanceProfiles', { RoleName: name }, signal);
  const additions = [
    ...policies.flatMap(({ inline }) => inline.map((policy) => `the inline policy ${policy}`)),
    ...members.filter(({ path }) => path !== pathOf('user')).map(({ arn }) => `the member ${arn}`),
    ...profiles.map((profile) => profile.text('Arn')),
  ];
  if (additions.length > 0) throw new Error(`First remove what was added by other means: ${additions.join(', ')}.`);

  const { PolicyArn } = ownPolicy('team', teamName(name), identity.account);
  const attached = policies.flatMap(({ managed }) => managed);
  const ownUses = attached.filter((arn) => arn === PolicyArn).length;
  const runPolicy = runPolicyArn(teamName(name), identity.account);
  const isMember = identity.arn.includes(`:assumed-role/${name}/`) || members.some(({ arn }) => arn === identity.arn);
  if (isMember && attached.filter((arn) => !prefixOf(arn) && arn !== runPolicy).length > ownUses)
    throw new Error('You belong to this team, and could lose your rights halfway. Ask another administrator.');
  const detachments = policies.flatMap(({ detach }) => detach);
  const deletions = [
    ...(await ownPolicyDeletion(client, teamName(name), PolicyArn, ownUses, signal)),
    ...members.map((member) => iamCall('RemoveUserFromGroup', { GroupName: name, UserName: member.name })),
    ...(group ? [iamCall('DeleteGroup', { GroupName: name })] : []),
  ];
  await deleteAll(client, write, detachments, signal);
  // The policies of prefixes stay, because the console cannot tell whether they were edited.
  await deleteIfUnused(client, write, runPolicy, signal);
  await deleteAll(client, write, deletions, signal);
  await deleteEntity(client, write, 'Role', name, signal);
}

export async function removeTeam(session: Session, write: Write, role: Entity, report: (status: string) => void) {
  const { client } = session;
  const tags = await unlessMissing(currentTags(client, role));
  if (!tags) return deleteEntity(client, write, 'Role', role.name);
  requireOwned('team', teamName(role.name), role.arn, tags);
  await new Lock(client, role, report).hold((signal) => deleteTeam(session, write, role, signal));
}
