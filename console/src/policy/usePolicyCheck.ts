import { CheckKeyPolicy, type CheckKeyPolicyResponse, type PolicyProblem } from '../api/admin.gen';
import type { Client } from '../api/client';
import { toError } from '../api/errors';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { syntaxProblem, withinSizeLimit, type Problem } from './document';

export interface CheckedPolicy extends Omit<CheckKeyPolicyResponse, 'valid' | 'problems'> {
  problems: Problem[];
  /** Is the warning if the check itself has failed. */
  unchecked?: string;
}

/** The results are absent until the current text has been checked. */
export interface PolicyCheck extends Partial<CheckedPolicy> {
  error?: Error;
  retry: () => void;
}

const typingPauseMs = 300;

function messageOf({ message, reason, element, lockout }: PolicyProblem): string {
  if (lockout) return `${message} Keep a statement that allows you kms:PutKeyPolicy.`;
  const detail = reason ? `${reason} (${message})` : message;
  return element ? `${element}: ${detail}` : detail;
}

/** A key, a secret or parameter with its stored policy, or a key that does not exist yet. */
type Target = { keyId?: string } | { resourceArn: string; storedPolicy: string };

/** Returns what PutKeyPolicy or CreateKey would object to, and warnings. A secret or parameter gets only warnings. */
export async function checkPolicy(
  client: Client,
  text: string,
  target: Target,
  signal?: AbortSignal,
): Promise<CheckedPolicy> {
  const syntax = syntaxProblem(text);
  if (syntax) return { problems: [syntax] };
  const policy = withinSizeLimit(text);
  const output = await client.admin(CheckKeyPolicy, { ...target, policy }, { signal });
  const problems = (output.problems ?? []).map((problem): Problem => {
    const place = policy === text ? { from: problem.start?.offset, to: problem.end?.offset } : {};
    const severity = problem.severity === 'error' ? 'error' : 'warning';
    return { severity, code: problem.code, message: messageOf(problem), ...place };
  });
  return { ...output, problems };
}

/** Is like checkPolicy, but its own failure is only a warning, because that must not stop an urgent change. */
export async function checkBeforeSaving(client: Client, text: string, target: Target): Promise<CheckedPolicy> {
  try {
    return await checkPolicy(client, text, target);
  } catch (error) {
    return { problems: [], unchecked: `The policy could not be checked for mistakes: ${toError(error).message}` };
  }
}

export function hasErrors(problems: Problem[] = []): boolean {
  return problems.some(({ severity }) => severity === 'error');
}

/** Checks a key policy whenever the user stops typing. */
export function usePolicyCheck(text: string, keyId?: string): PolicyCheck {
  const { client } = useSession();
  const { data, error, reload } = useLoad(
    async (signal) => {
      await new Promise((resolve) => setTimeout(resolve, typingPauseMs));
      signal.throwIfAborted();
      return checkPolicy(client, text, { keyId }, signal);
    },
    [client, text, keyId],
  );
  return { ...data, error, retry: reload };
}
