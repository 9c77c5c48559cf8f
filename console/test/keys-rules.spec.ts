// These are the cases of kmsd key. Its key_rules_kit_test.go explains them, and checks them against real calls.
import { readFileSync } from 'node:fs';
import { storedUnder } from '../src/keys/dependents';
import { usersOf } from '../src/keys/holder';
import { lossesOfMove, lossesOfRemoval, type Ended } from '../src/keys/losses';
import { findOwnership } from '../src/keys/owner';
import { findRights, type Right } from '../src/keys/rights';
import { loadKey } from '../src/keys/useKey';
import { expect, policy, test, type Account } from './harness';
import type { Cluster } from './harness/cluster';
import { allowAccount, createKey } from './keys';

interface AccessUser {
  iam?: string[];
  old?: string[];
  new?: string[];
  grant?: string[];
  can?: string;
  unchecked?: boolean;
  newKey?: string;
  oldKey?: string;
  gains?: boolean;
}

interface AccessCase {
  name: string;
  managed?: string;
  secrets?: number;
  users: Record<string, AccessUser>;
}

const rules = JSON.parse(readFileSync('../cmd/kmsd/internal/keycmd/testdata/rules.json', 'utf8')) as {
  statements: Record<string, object>;
  access: AccessCase[];
  teams: string[];
  attached: Record<string, string>;
  keys: Record<string, { tags: Record<string, string>; owners?: string; note?: string }>;
};

const { signal } = new AbortController();

async function createKeysAndUsers(cluster: Cluster, account: Account, given: AccessCase) {
  const { client } = account.admin;
  const { Arn: KeyId } = await createKey(account.admin, 'shop');
  const expand = (names: string[] = [], principal?: string) =>
    names.map((name) => {
      const statement = { Effect: 'Allow', Action: 'kms:Encrypt', Resource: '*', ...rules.statements[name] };
      const Resource = statement.Resource.replace('OLD_KEY', KeyId);
      return { ...statement, Resource, Principal: principal && { AWS: principal } };
    });
  const users: (AccessUser & { arn: string })[] = [];
  for (const [name, user] of Object.entries(given.users)) {
    const arn =
      name === 'tenant'
        ? `arn:aws:iam::${(await cluster.createAccount()).id}:root`
        : (await account.createUser(name, ...expand(user.iam))).arn;
    if (user.grant) await client.kms('CreateGrant', { KeyId, GranteePrincipal: arn, Operations: user.grant });
    users.push({ ...user, arn });
  }
  const policyOf = (key: 'old' | 'new') =>
    policy(allowAccount(account), ...users.flatMap((user) => expand(user[key], user.arn)));
  await client.kms('PutKeyPolicy', { KeyId, Policy: policyOf('old') });
  await client.kms('CreateAlias', { AliasName: 'alias/spare', TargetKeyId: KeyId });
  return { users, next: await createKey(account.admin, 'next', { Policy: policyOf('new') }) };
}

async function storeValues({ admin: { client } }: Account, { secrets = 0 }: AccessCase) {
  const KeyId = 'alias/shop';
  await client.json('ssm', 'PutParameter', { Name: '/shop/token', KeyId, Value: 'v', Type: 'SecureString' });
  for (let index = 0; index < secrets; index++) {
    const Name = `s${String(index).padStart(2, '0')}`;
    const input = { Name, KmsKeyId: KeyId, SecretString: 'v', ClientRequestToken: crypto.randomUUID() };
    await client.json('secretsmanager', 'CreateSecret', input);
  }
}

function shownRight(rights: Right[], arn: string): string | undefined {
  const holder = usersOf(rights).find((each) => each.arn === arn);
  if (!holder) return undefined;
  const ways = holder.through.length > 0 ? holder.through : holder.operations;
  return ways.join(' ') + (holder.conditional ? ' if' : '');
}

function expectLoss(change: string, { certain, possible }: Ended, arn: string, outcome = '') {
  const lists = (rights: Right[]) => rights.some(({ principal }) => principal.arn === arn);
  const want = { certain: outcome === 'loses', possible: outcome.startsWith('may lose') };
  expect.soft({ certain: lists(certain), possible: lists(possible) }, `${arn}, ${change}`).toEqual(want);
}

// The console does not list the users of an AWS managed key.
for (const given of rules.access.filter(({ managed }) => !managed)) {
  test(`rights and losses: ${given.name}`, async ({ cluster, account }) => {
    const { client } = account.admin;
    const { users, next } = await createKeysAndUsers(cluster, account, given);
    await storeValues(account, given);

    const key = await loadKey(client, 'alias/shop', signal);
    const rights = await findRights(client, key, await storedUnder(client, key.metadata, signal), signal);
    expect(rights.unchecked).toHaveLength(users.some(({ unchecked }) => unchecked) ? 1 : 0);
    for (const { arn, can, unchecked } of users)
      expect.soft(shownRight(rights.items, arn), arn).toBe(unchecked ? undefined : can);

    const removal = await lossesOfRemoval(client, key, 'alias/shop', rights, signal);
    const move = await lossesOfMove(client, key, 'alias/shop', next, rights, signal);
    expect([removal.unchecked, move.unchecked]).toEqual([rights.unchecked, rights.unchecked]);
    for (const { arn, oldKey, newKey, gains = false } of users) {
      expect
        .soft(
          move.gains.some(({ principal }) => principal.arn === arn),
          `${arn} gains`,
        )
        .toBe(gains);
      expectLoss('removal', removal.oldKey, arn, oldKey);
      expectLoss('move, old key', move.oldKey, arn, oldKey);
      expectLoss('move, new key', move.newKey, arn, newKey);
    }
  });
}

test('owners', async ({ cluster, account: { id, admin } }) => {
  const { client } = admin;
  for (const team of rules.teams) await cluster.kmsd(admin, 'team', 'create', ...team.split(' '));
  for (const [owner, prefix] of Object.entries(rules.attached)) {
    const kind = owner.startsWith('user') ? 'User' : 'Group';
    const entity = { [`${kind}Name`]: owner.split(' ')[1] };
    const PolicyArn = `arn:aws:iam::${id}:policy/kmsd-own/kmsd-own-${client.region}-${prefix}`;
    await client.query('iam', `Create${kind}`, entity);
    await client.query('iam', `Attach${kind}Policy`, { ...entity, PolicyArn });
  }
  for (const [name, { tags, owners, note }] of Object.entries(rules.keys)) {
    await createKey(admin, name, { Tags: Object.entries(tags).map(([TagKey, TagValue]) => ({ TagKey, TagValue })) });
    const { prefixes = [], aliases = [] } = await loadKey(client, `alias/${name}`, signal);
    const { owner, mismatch } = await findOwnership(client, prefixes, aliases, signal);
    expect.soft(owner, name).toBe(owners);
    expect.soft(mismatch?.text ?? '', name).toMatch(note ?? /^$/);
  }
});
