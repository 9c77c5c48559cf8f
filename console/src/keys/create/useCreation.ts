import { useRef, useState } from 'react';
import type { ChangeKeySharesRequest } from '../../api/admin.gen';
import { isDenied, mayHaveApplied, toError } from '../../api/errors';
import { prefixTag } from '../../iam/ownership';
import { useOverride } from '../../policy/useOverride';
import { checkBeforeSaving } from '../../policy/usePolicyCheck';
import { useSession } from '../../session/context';
import { navigate } from '../../shell/router';
import { useNotify } from '../../ui/notifications';
import { useMounted } from '../../ui/useMounted';
import { useWrites, type Write } from '../../ui/useWrites';
import type { Call, KeyMetadata, Tag } from '../api';
import { keyHref } from '../links';
import { changeShares, checkShares } from '../shares/api';
import { createCall, ownerCall, ownerTags, setupCalls, shareChanges, type Plan } from './plan';

/** A key that exists, and the calls of its setup that failed. */
export interface Unfinished {
  keyId: string;
  /** The tags for the name that the key was to get when it was created. */
  firstOwner: Tag[];
  /** A step is an operation, the level of a share, or "owner". */
  failed: { step: string; error: Error }[];
}

/** How long the cluster recognizes a retry, with a margin. */
const retryWindowMs = 14 * 60_000;

/** Creates one key at most, however often it is run. */
export function useCreation(plan: Plan) {
  const { client, identity } = useSession();
  const notify = useNotify();
  const isMounted = useMounted();
  const override = useOverride(plan.editedPolicy ?? '');
  const [unfinished, setUnfinished] = useState<Unfinished>();
  /** A CreateKey that got no answer. Only the very same request counts as its retry. */
  const [unanswered, setUnanswered] = useState<Call>();
  const firstSent = useRef(0);

  async function create(write: Write): Promise<string> {
    if (!unanswered && plan.editedPolicy !== undefined) {
      // Errors are left to CreateKey, which knows the key's tags and type.
      const { problems, unchecked } = await checkBeforeSaving(client, plan.editedPolicy, {});
      override.refuseUnlessOverridden(problems);
      if (unchecked) notify('warning', unchecked);
    }
    if (!unanswered) firstSent.current = Date.now();
    if (Date.now() - firstSent.current > retryWindowMs) {
      throw new Error(
        'Too much time has passed to retry safely. Look for the key in the key list before you start again.',
      );
    }
    try {
      return await send(write, unanswered ?? createCall(plan));
    } catch (error) {
      const refused = !unanswered && !mayHaveApplied(error) && isDenied(error);
      if (!refused || ownerTags(plan).length === 0) throw error;
      const keyId = await send(write, createCall(plan, []));
      notify('warning', 'No team owns the key, because you may not tag it.');
      return keyId;
    }
  }

  async function send(write: Write, call: Call): Promise<string> {
    try {
      const output = await write(call.operation, (invocationId) =>
        client.kms<{ KeyMetadata: KeyMetadata }>(call.operation, call.input, { invocationId }),
      );
      return output.KeyMetadata.KeyId;
    } catch (error) {
      if (mayHaveApplied(error)) setUnanswered(call);
      throw error;
    }
  }

  async function share(write: Write, change: ChangeKeySharesRequest): Promise<void> {
    await write(`The ${change.level} share`, (invocationId) => changeShares(client, change, { invocationId }));
    const verdict = await checkShares(client, change).catch(() => undefined);
    const runners = verdict?.findings.filter(({ kind }) => kind === 'run-by').map(({ text }) => text);
    if (runners?.length) notify('info', runners.join(' '));
    if (verdict?.confirmed) return;
    const reasons = verdict?.findings.filter(({ note }) => !note).map(({ text }) => text);
    notify('warning', reasons?.join(' ') ?? 'The key is shared, but the shares are not checked.');
  }

  async function changeOwner(write: Write, { operation, input }: Call): Promise<void> {
    try {
      await write(operation, (invocationId) => client.kms(operation, input, { invocationId }));
    } catch (error) {
      if (!isDenied(error)) throw error;
      notify(
        'warning',
        `The key's owner does not follow its new name, because you may not change the tag ${prefixTag}.`,
      );
    }
  }

  const name = plan.alias.trim();
  async function createAndSetUp(write: Write): Promise<void> {
    const keyId = unfinished?.keyId ?? (await create(write));
    const failed: Unfinished['failed'] = [];
    const attempt = async (step: string, run: () => Promise<unknown>) => {
      const due = !unfinished || unfinished.failed.some((earlier) => earlier.step === step);
      if (due) await run().catch((error: unknown) => failed.push({ step, error: toError(error) }));
    };
    for (const change of shareChanges(plan, keyId, identity.account))
      await attempt(change.level, () => share(write, change));
    for (const { operation, input } of setupCalls(plan, keyId))
      await attempt(operation, () =>
        write(operation, (invocationId) => client.kms(operation, input, { invocationId })),
      );
    const firstOwner = unfinished?.firstOwner ?? ownerTags(plan);
    const handOver = ownerCall(plan, keyId, firstOwner);
    // It comes last, because the first owner's rights may be needed for the other steps.
    if (handOver && failed.length === 0)
      await changeOwner(write, handOver).catch((error: unknown) =>
        failed.push({ step: 'owner', error: toError(error) }),
      );
    if (failed.length > 0) {
      setUnfinished({ keyId, firstOwner, failed });
      throw new Error(`Finish the setup on the page of the key ${keyId}.`); // It is shown if the user has left.
    }
    notify('success', `The key ${name || keyId} is created.`);
    if (isMounted()) navigate(keyHref(keyId), { replace: true });
  }

  const action = useWrites(createAndSetUp, { title: `Create key ${name}`.trim(), refused: 'The key was not created' });
  return { ...action, unfinished, unanswered: unanswered !== undefined, override: override.checkbox };
}
