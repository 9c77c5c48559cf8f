import { expect } from '@playwright/test';
import { CreateAccount, ListMembers } from '../../src/api/admin.gen';
import { Client } from '../../src/api/client';
import { importCredential } from '../../src/api/sigv4';
import type { Balancer } from './balancer';
import { run } from './programs';
import { isolated, region, shared } from './shared';

export interface Keys {
  accessKeyId: string;
  secretAccessKey: string;
  sessionToken?: string;
}

/** A principal, with a client for preparing a test and for checking what the console did. */
export interface User extends Keys {
  name: string;
  arn: string;
  client: Client;
}

export interface Account {
  id: string;
  /** A user with AdministratorAccess. */
  admin: User;
  /** Creates a user with an inline policy. A list of actions stands for a statement that allows them everywhere. */
  createUser: (name: string, ...statements: (object | string[])[]) => Promise<User>;
}

export function policy(...statements: (object | string[])[]): string {
  const expanded = statements.map((each) =>
    Array.isArray(each) ? { Effect: 'Allow', Action: each, Resource: '*' } : each,
  );
  return JSON.stringify({ Version: '2012-10-17', Statement: expanded });
}

/** The shared cluster as one test sees it. */
export class Cluster {
  /** Every secret that the test has used. None may reach the browser's storage. */
  readonly secrets: string[] = [];
  private readonly killed: string[] = [];

  constructor(private readonly balancer: Balancer) {}

  async client({ accessKeyId, secretAccessKey, sessionToken }: Keys): Promise<Client> {
    this.secrets.push(secretAccessKey);
    const credential = await importCredential(accessKeyId, secretAccessKey, sessionToken);
    return new Client(region, credential, { endpoint: this.balancer.url });
  }

  /** Returns a client of the operator account's root user. */
  root(): Promise<Client> {
    return this.client(shared().root);
  }

  async createUser(owner: Client, name: string, ...statements: (object | string[])[]): Promise<User> {
    const arn = (await owner.query('iam', 'CreateUser', { UserName: name })).child('User').text('Arn');
    if (statements.length > 0) {
      const input = { UserName: name, PolicyName: 'permissions', PolicyDocument: policy(...statements) };
      await owner.query('iam', 'PutUserPolicy', input);
    }
    const key = (await owner.query('iam', 'CreateAccessKey', { UserName: name })).child('AccessKey');
    const keys = { accessKeyId: key.text('AccessKeyId'), secretAccessKey: key.text('SecretAccessKey') };
    return { name, arn, ...keys, client: await this.client(keys) };
  }

  async createAdministrator(owner: Client, name: string): Promise<User> {
    const user = await this.createUser(owner, name);
    const input = { UserName: name, PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess' };
    await owner.query('iam', 'AttachUserPolicy', input);
    return user;
  }

  async createAccount(): Promise<Account> {
    const created = await (await this.root()).admin(CreateAccount, {});
    const owner = await this.client(created);
    return {
      id: created.accountId,
      admin: await this.createAdministrator(owner, 'administrator'),
      createUser: (name, ...statements) => this.createUser(owner, name, ...statements),
    };
  }

  /** Runs a kmsd command with a user's credential, and returns its output. */
  async kmsd(user: Keys, ...args: string[]): Promise<string> {
    return (await run(shared().binary, args, { env: this.environment(user) })).stdout.trim();
  }

  environment({ accessKeyId, secretAccessKey }: Keys): Record<string, string> {
    return {
      AWS_ENDPOINT_URL: this.balancer.url,
      AWS_REGION: region,
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      ...isolated,
    };
  }

  /** Waits until all three nodes vote and are healthy, and returns the leader's name. */
  async healthy(): Promise<string> {
    const root = await this.root();
    let leader = '';
    const state = async () => {
      const { members, quorum } = await root.admin(ListMembers, {});
      leader = members?.find(({ role }) => role === 'leader')?.name ?? '';
      return leader ? quorum.healthyVoters : 0;
    };
    await expect.poll(state, { timeout: 120_000, intervals: [250] }).toBe(3);
    return leader;
  }

  /** Makes the leader the node that serves the browser, kills it and returns its name. It restarts after the test. */
  async killLeader(): Promise<string> {
    const leader = await this.healthy();
    this.balancer.prefer(leader);
    await this.kill(leader);
    return leader;
  }

  /** Kills nodes, which restart after the test. */
  async kill(...names: string[]): Promise<void> {
    this.killed.push(...names);
    for (const name of names) await this.control('kill', name);
  }

  /** Runs a kmsd command on a node, as its local operator. */
  async runOn(name: string, ...args: string[]): Promise<void> {
    await this.control('run', [name, ...args].join('/'));
  }

  async restartKilled(): Promise<void> {
    // A node is not ready without a quorum, so they start together.
    await Promise.all(this.killed.splice(0).map((name) => this.control('start', name)));
  }

  private async control(verb: string, name: string): Promise<void> {
    const response = await fetch(`${shared().control}/${verb}/${name}`, { method: 'POST' });
    if (!response.ok) throw new Error(`${verb} ${name}: ${await response.text()}`);
  }
}
