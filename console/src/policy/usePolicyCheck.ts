import type { Client } from '../api/client';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { syntaxProblem, withinSizeLimit, type Problem } from './document';

export interface PolicyCheck {
  /** Absent until the current text has been checked. */
  problems?: Problem[];
  error?: Error;
  retry: () => void;
}

interface ReportedProblem {
  severity: Problem['severity'];
  message: string;
  reason?: string;
  element?: string;
  lockout?: boolean;
  start?: { offset: number };
  end?: { offset: number };
}

const typingPauseMs = 300;

function messageOf({ message, reason, element, lockout }: ReportedProblem): string {
  if (lockout) return `${message} Keep a statement that allows you kms:PutKeyPolicy.`;
  const detail = reason ? `${reason} (${message})` : message;
  return element ? `${element}: ${detail}` : detail;
}

/** Returns what PutKeyPolicy would object to, or without a key CreateKey. */
export async function checkKeyPolicy(client: Client, text: string, keyId?: string, signal?: AbortSignal) {
  const syntax = syntaxProblem(text);
  if (syntax) return [syntax];
  const policy = withinSizeLimit(text);
  const path = '/v1/access/policy-check';
  const { problems } = await client.admin<{ problems?: ReportedProblem[] }>(
    'POST',
    path,
    { keyId, policy },
    { signal },
  );
  return (problems ?? []).map((problem): Problem => {
    const place = policy === text ? { from: problem.start?.offset, to: problem.end?.offset } : {};
    return { severity: problem.severity, message: messageOf(problem), ...place };
  });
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
      return checkKeyPolicy(client, text, keyId, signal);
    },
    [client, text, keyId],
  );
  return { problems: data, error, retry: reload };
}
