import { useState } from 'react';
import type { Client } from '../api/client';
import { Xml } from '../api/xml';
import { entityOf, listAll } from '../iam/api';
import { Lock } from '../iam/lock';
import { callName, sendWrite } from '../iam/writes';
import type { Call } from '../keys/api';
import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import { useNotify } from '../ui/notifications';
import { useWrites, type Write } from '../ui/useWrites';
import type { Plan } from './plan';

/** Makes the calls that create a user or role, and then, under its lock, those that complete it. It can be run again. */
class Creation {
  private readonly outputs: Xml[] = [];
  private keyRequested = false;

  constructor(
    private readonly client: Client,
    private readonly calls: Call[],
  ) {}

  async run(write: Write, report: (status: string) => void): Promise<Xml | undefined> {
    const kind = this.calls.some(({ operation }) => operation === 'CreateUser') ? 'User' : 'Role';
    const index = this.calls.findIndex(({ operation }) => operation === `Create${kind}`);
    await this.continueTo(write, index + 1);
    const entity = entityOf(kind, (this.outputs[index] ?? new Xml()).child(kind));
    await new Lock(this.client, entity, report).hold(async (signal) => {
      if (kind === 'User' && !this.keyRequested) await this.requireNoKey(entity.name, signal);
      await this.continueTo(write, this.calls.length, signal);
    });
    return this.outputs.at(-1);
  }

  /** Keeps the rights from someone to whom a command has just given the same name. */
  private async requireNoKey(UserName: string, signal: AbortSignal): Promise<void> {
    const keys = await listAll(this.client, 'ListAccessKeys', 'AccessKeyMetadata', { UserName }, signal);
    if (keys.length > 0) throw new Error(`A command has completed ${UserName} meanwhile. Check its rights.`);
  }

  private async continueTo(write: Write, end: number, signal?: AbortSignal): Promise<void> {
    for (const call of this.calls.slice(this.outputs.length, end)) {
      if (call.operation === 'CreateAccessKey') this.keyRequested = true;
      const send = (invocationId: string) => sendWrite(this.client, call, { invocationId, signal });
      this.outputs.push(await write(callName(call), send));
    }
  }
}

export function hasSecret(output?: Xml): boolean {
  return Boolean(output?.child('AccessKey').text('SecretAccessKey'));
}

/** The output is that of the last call. */
export function useCreation(noun: string, { name, calls }: Plan) {
  const { client } = useSession();
  const notify = useNotify();
  const [creation] = useState(() => new Creation(client, calls));
  const [status, setStatus] = useState<string>();
  const [output, setOutput] = useState<Xml>();
  const create = async (write: Write, isShown: () => boolean) => {
    const last = await creation.run(write, setStatus);
    const done = `The ${noun} ${name} is created`;
    const rotate = kmsdCli([noun === 'user' ? 'user' : 'app', 'rotate', name]);
    if (isShown()) setOutput(last);
    else if (!hasSecret(last)) notify('success', `${done}.`);
    else
      notify(
        'warning',
        `${done}, but you left before its secret access key was shown. To replace the key, run ${rotate}`,
      );
  };
  const title = `Create the ${noun} ${name}`;
  return { ...useWrites(create, { title, refused: 'Nothing was created' }), status, output };
}
