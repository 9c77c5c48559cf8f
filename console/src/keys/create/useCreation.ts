import { useRef, useState } from 'react';
import { isUnavailable, toError } from '../../api/errors';
import { useSession } from '../../session/context';
import { navigate } from '../../shell/router';
import { useNotify } from '../../ui/notifications';
import { useAction } from '../../ui/useAction';
import type { Call, KeyMetadata } from '../api';
import { keyHref } from '../links';
import { createCall, setupCalls, type Plan } from './plan';

/** A key that exists, and the calls of its setup that failed. */
export interface Unfinished {
  keyId: string;
  failed: { operation: string; error: Error }[];
}

/** How long the cluster recognizes a retry, with a margin. */
const retryWindowMs = 14 * 60_000;

/** Creates one key at most, however often it is run. */
export function useCreation() {
  const { client, identity } = useSession();
  const notify = useNotify();
  const [invocationId] = useState(() => crypto.randomUUID());
  const [unfinished, setUnfinished] = useState<Unfinished>();
  /** A CreateKey that got no answer. Only the very same request counts as its retry. */
  const [unanswered, setUnanswered] = useState<Call>();
  const firstSent = useRef(0);

  async function create(plan: Plan): Promise<string> {
    if (!unanswered) firstSent.current = Date.now();
    if (Date.now() - firstSent.current > retryWindowMs) {
      throw new Error(
        'Too much time has passed to retry safely. Look for the key in the key list before you start again.',
      );
    }
    const call = unanswered ?? createCall(plan, identity.account);
    try {
      const output = await client.kms<{ KeyMetadata: KeyMetadata }>(call.operation, call.input, { invocationId });
      return output.KeyMetadata.KeyId;
    } catch (error) {
      if (isUnavailable(error)) setUnanswered(call);
      throw error;
    }
  }

  const action = useAction(async (plan: Plan) => {
    const keyId = unfinished?.keyId ?? (await create(plan));
    const due = ({ operation }: Call) => !unfinished || unfinished.failed.some((step) => step.operation === operation);
    const failed: Unfinished['failed'] = [];
    for (const { operation, input } of setupCalls(plan, keyId).filter(due)) {
      await client
        .kms(operation, input, { invocationId })
        .catch((error: unknown) => failed.push({ operation, error: toError(error) }));
    }
    if (failed.length > 0) {
      setUnfinished({ keyId, failed });
      return;
    }
    notify('success', 'The key is created.');
    navigate(keyHref(keyId), { replace: true });
  });
  return { ...action, unfinished, unanswered: unanswered !== undefined };
}
